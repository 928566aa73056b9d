package bruit

// #include <bruit/bruit.h>
import "C"

// parking has the subscriptions that wait for a message, by their name. The engine only says that some topic has news.
// If each subscription then looked for itself, a message would cost time for all of them. So one cursor passes each new
// message for all, and wakes those whose name matches. It also stands in for their own cursors meanwhile.
type parking struct {
	byName       map[string]map[*Subscription]struct{}
	prefixCounts [C.BRUIT_TOPIC_NAME_MAX + 1]int // of subscriptions to a prefix, by its size
	cursor       C.uint64_t                      // up to here, no message is for a parked subscription
}

// add parks a subscription whose last read has found nothing.
func (p *parking) add(s *Subscription) {
	if len(p.byName) == 0 {
		p.cursor = s.reader.cursor
	}
	if p.byName[s.name] == nil {
		p.byName[s.name] = map[*Subscription]struct{}{}
	}
	p.byName[s.name][s] = struct{}{}
	if !s.isExact {
		p.prefixCounts[len(s.name)]++
	}
}

// remove does nothing if the subscription is not parked.
func (p *parking) remove(s *Subscription) {
	if _, isParked := p.byName[s.name][s]; !isParked {
		return
	}
	s.reader.cursor = max(s.reader.cursor, p.cursor)
	if delete(p.byName[s.name], s); len(p.byName[s.name]) == 0 {
		delete(p.byName, s.name)
	}
	if !s.isExact {
		p.prefixCounts[len(s.name)]--
	}
}

// route wakes the subscriptions for which there are new messages.
func (p *parking) route(engine *C.struct_bruit_engine) {
	var message C.struct_bruit_topic_message
	var all C.struct_bruit_bytes
	for cursor := p.cursor; len(p.byName) > 0 &&
		C.bruit_topic_next_sized(engine, &cursor, all, &message, C.sizeof_struct_bruit_topic_message); {
		p.wakeFor(view(message.topic), cursor)
		p.cursor = cursor // only now, so that those that were woken begin before the message
	}
}

func (p *parking) wakeFor(topic []byte, cursor C.uint64_t) {
	if len(topic) == 0 { // such a gap may concern any subscription
		for _, group := range p.byName {
			p.wake(group, cursor, false)
		}
		return
	}
	for size := range topic {
		if p.prefixCounts[size] > 0 {
			p.wake(p.byName[string(topic[:size])], cursor, true)
		}
	}
	p.wake(p.byName[string(topic)], cursor, false)
}

func (p *parking) wake(group map[*Subscription]struct{}, cursor C.uint64_t, onlyPrefixes bool) {
	for s := range group {
		if s.reader.cursor >= cursor || onlyPrefixes && s.isExact {
			continue
		}
		p.remove(s)
		select {
		case s.ready <- struct{}{}:
		default: // it has not taken the last signal
		}
	}
}
