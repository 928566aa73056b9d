package bruit

// #include <bruit/bruit.h>
import "C"

import (
	"context"
	"fmt"
	"time"
)

// Statistic is a function of the values that the members have set under one name.
type Statistic struct {
	what     C.enum_bruit_aggregate_what
	argument float64
}

// The statistics. Count and Distinct include texts; the others use only numbers.
var (
	Count    = Statistic{what: C.BRUIT_AGGREGATE_COUNT}
	Sum      = Statistic{what: C.BRUIT_AGGREGATE_SUM}
	Mean     = Statistic{what: C.BRUIT_AGGREGATE_MEAN}
	Min      = Statistic{what: C.BRUIT_AGGREGATE_MIN}
	Max      = Statistic{what: C.BRUIT_AGGREGATE_MAX}
	Variance = Statistic{what: C.BRUIT_AGGREGATE_VARIANCE}
	Distinct = Statistic{what: C.BRUIT_AGGREGATE_DISTINCT}
)

// Quantile returns the statistic for q from 0 to 1.
func Quantile(q float64) Statistic { return Statistic{C.BRUIT_AGGREGATE_QUANTILE, q} }

// Answer is the value of a statistic. Above 1,000 members it is an estimate.
type Answer struct {
	Value    float64
	Error    float64       // the possible deviation; 0 if it is exact
	Age      time.Duration // the possible age of the data
	Included int           // the members whose values it includes
	Members  int           // the live members that could have a value
	Exact    bool
}

// TopItem is a frequent text with its count, or a large number with its member.
type TopItem struct {
	Text   string
	Count  float64
	Number float64
	Member string
}

var valueLimits = whys{
	ErrInvalid: `a name or text is empty, the name begins with "tag:", or the number is not within ±1e150`,
	ErrTooBig:  "a name and a text may have 64 bytes each",
	ErrFull:    "this member has 16 values: withdraw one",
}

// SetNumber sets this member's value of name, for [Member.Aggregate] on all members.
func (m *Member) SetNumber(ctx context.Context, name string, number float64) error {
	return inOp("set number", m.callAggregates(ctx, valueLimits, func(now C.bruit_time) C.int {
		return C.bruit_aggregate_publish_number(m.engine, borrow(name), C.double(number), now)
	}))
}

// SetText is SetNumber for a text of up to 64 bytes.
func (m *Member) SetText(ctx context.Context, name, text string) error {
	return inOp("set text", m.callAggregates(ctx, valueLimits, func(now C.bruit_time) C.int {
		return C.bruit_aggregate_publish_text(m.engine, borrow(name), borrow(text), now)
	}))
}

// Withdraw removes this member's value of name, or returns ErrNotFound.
func (m *Member) Withdraw(ctx context.Context, name string) error {
	return inOp("withdraw", m.callAggregates(ctx, whys{ErrNotFound: fmt.Sprintf("this member has no value of %q", name)},
		func(now C.bruit_time) C.int { return C.bruit_aggregate_withdraw(m.engine, borrow(name), now) }))
}

func (m *Member) callAggregates(ctx context.Context, texts whys, change func(now C.bruit_time) C.int) error {
	if err := m.needModules(); err != nil {
		return err
	}
	return m.call(ctx, func(now C.bruit_time) error { return check(change(now), texts) })
}

// A member compares its values with those of its seed one round trip after the join. No event tells the end of that.
const (
	aggregatePatience = 3 * time.Second
	aggregatePause    = 2 * time.Millisecond
)

// askAggregates repeats ask until the gate lets it answer. ask returns its result, and whether it has found a value.
func (m *Member) askAggregates(name string, ask func(now C.bruit_time) (C.int, bool)) error {
	for until := time.Now().Add(aggregatePatience); ; m.sleep(m.life, aggregatePause) {
		var mayAnswer bool
		err := m.call(context.Background(), func(now C.bruit_time) (err error) {
			result, isFound := ask(now)
			if mayAnswer, err = m.mayAnswer(C.BRUIT_READ_AGGREGATE, "", emptyIf(!isFound)); !mayAnswer {
				return err
			}
			return check(result, askLimits(name))
		})
		if mayAnswer || err != nil {
			return err
		}
		if time.Now().After(until) {
			return fail(ErrBusy, "%s", m.explain(unsynced))
		}
	}
}

// Aggregate computes a statistic from this member's data, and sends nothing. The name "tag:role" means the tag role
// of all live members. The error is ErrNotFound if no member is known to have a value.
//
// It waits up to 3 s for the first sync, and then fails with ErrBusy. In a minority the answer is not Exact, and without
// any value the error is ErrUnreachable.
func (m *Member) Aggregate(name string, statistic Statistic) (Answer, error) {
	var raw C.struct_bruit_aggregate_answer
	err := m.askAggregates(name, func(now C.bruit_time) (C.int, bool) {
		result := C.bruit_aggregate_ask_sized(m.engine, borrow(name), statistic.what, C.double(statistic.argument), &raw,
			now, C.sizeof_struct_bruit_aggregate_answer)
		return result, result == 0 && raw.nodes > 0
	})
	if err != nil {
		return Answer{}, inOp("aggregate", err)
	}
	return Answer{Value: float64(raw.value), Error: float64(raw.error), Age: time.Duration(raw.age),
		Included: int(raw.nodes), Members: int(raw.members), Exact: bool(raw.is_exact)}, nil
}

// Top returns up to count of the most frequent texts of name, or of its largest numbers. It waits as Aggregate does.
func (m *Member) Top(name string, count int) (top []TopItem, err error) {
	if count < 1 {
		return nil, inOp("top", fail(ErrInvalid, "count is %d: write at least 1", count))
	}
	err = m.askAggregates(name, func(now C.bruit_time) (C.int, bool) {
		top = nil
		size := min(C.size_t(count), C.bruit_member_count(m.engine))
		items := make([]C.struct_bruit_aggregate_item, size)
		result := C.bruit_aggregate_top_sized(m.engine, borrow(name), &items[0], &size, nil, now, 0)
		for i := C.size_t(0); result == 0 && i < size; i++ {
			top = append(top, TopItem{copyText(items[i].text), float64(items[i].count), float64(items[i].number),
				copyText(items[i].node)})
		}
		return result, result == 0
	})
	if err != nil {
		return nil, inOp("top", err)
	}
	return top, nil
}

func askLimits(name string) whys {
	return whys{
		ErrNotFound: fmt.Sprintf("no member is known to have such a value of %q", name),
		ErrInvalid:  "the name is empty, or the quantile is not within 0 to 1",
	}
}
