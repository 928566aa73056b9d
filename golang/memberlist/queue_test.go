package memberlist

import (
	"fmt"
	"math/rand"
	"slices"
	"sort"
	"testing"
)

// plainItem replaces the plain items with its topic.
type plainItem struct {
	kind, topic     int
	message         []byte
	sends, finishes int
	onFinish        func()
}
type namedItem struct{ *plainItem }
type uniqueItem struct{ *plainItem }

func (p *plainItem) Invalidates(old Broadcast) bool { return old.(*plainItem).topic == p.topic }
func (p *plainItem) Message() []byte                { return p.message }
func (n namedItem) Name() string                    { return fmt.Sprint(n.topic) }
func (uniqueItem) UniqueBroadcast()                 {}

func (p *plainItem) Finished() {
	if p.finishes++; p.onFinish != nil {
		p.onFinish()
	}
}

// Random calls go to the queue, and to a list that is sorted anew for each. Both must hand out the same messages,
// and each broadcast is finished once, exactly when it leaves the list.
func TestQueueAgreesWithASortedList(t *testing.T) {
	for seed := int64(0); seed < 100; seed++ {
		random := rand.New(rand.NewSource(seed))
		members := 0
		queue := TransmitLimitedQueue{NumNodes: func() int { return members }, RetransmitMult: random.Intn(4)}
		var all, list []*plainItem
		for step := 0; step < 200; step++ {
			sort.Slice(list, func(i, j int) bool {
				rank := func(p *plainItem) []int { return []int{p.sends, -len(p.message), -int(p.message[0])} }
				return slices.Compare(rank(list[i]), rank(list[j])) < 0
			})
			switch choice := random.Intn(20); {
			case choice == 0:
				keep := random.Intn(10)
				queue.Prune(keep)
				list = list[:min(keep, len(list))]
			case choice < 10:
				item := &plainItem{kind: random.Intn(3), topic: random.Intn(5), message: make([]byte, 1+random.Intn(6))}
				item.message[0] = byte(step)
				queue.QueueBroadcast([]Broadcast{uniqueItem{item}, namedItem{item}, item}[item.kind])
				list = slices.DeleteFunc(list, func(old *plainItem) bool {
					return item.kind > 0 && old.kind == item.kind && old.topic == item.topic
				})
				all, list = append(all, item), append(list, item)
			default:
				members = []int{1, 9, 10, 99, 100}[random.Intn(5)]
				overhead, room := random.Intn(3), random.Intn(30)
				got, want := queue.GetBroadcasts(overhead, room), [][]byte{}
				list = slices.DeleteFunc(list, func(item *plainItem) bool {
					if overhead+len(item.message) > room {
						return false
					}
					room -= overhead + len(item.message)
					want = append(want, item.message)
					item.sends++
					return item.sends >= queue.RetransmitMult*len(fmt.Sprint(members))
				})
				if fmt.Sprint(got) != fmt.Sprint(want) {
					t.Fatalf("seed %d, step %d: got %v, want %v", seed, step, got, want)
				}
			}
			if queue.NumQueued() != len(list) {
				t.Fatalf("seed %d, step %d: %d queued, want %d", seed, step, queue.NumQueued(), len(list))
			}
			for _, item := range all {
				if item.finishes > 1 || (item.finishes == 0) != slices.Contains(list, item) {
					t.Fatalf("seed %d, step %d: wrongly finished: %+v", seed, step, item)
				}
			}
		}
	}
}

func TestFinishedMayQueueTheNextBroadcast(t *testing.T) {
	var queue TransmitLimitedQueue
	queue.QueueBroadcast(&plainItem{onFinish: func() { queue.QueueBroadcast(&plainItem{}) }})
	if queue.Reset(); queue.NumQueued() != 1 {
		t.Fatal(queue.NumQueued())
	}
}

func TestGrownBroadcastKeepsTheLimit(t *testing.T) {
	queue, item := TransmitLimitedQueue{NumNodes: func() int { return 1 }}, &plainItem{}
	queue.QueueBroadcast(item)
	item.message = make([]byte, 11)
	if len(queue.GetBroadcasts(0, 10)) != 0 || len(queue.GetBroadcasts(0, 11)) != 1 {
		t.Fatal("11 bytes must fit into 11, and not into 10")
	}
}
