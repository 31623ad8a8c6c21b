package redisledger

import (
	"errors"
	"fmt"

	"sluice.internal/sluice.git/limits"
)

// errRange means that an op contains a number too large for the scripts, because Lua's
// numbers are exact only up to 2^53. The op was not sent.
var errRange = errors.New("number out of range")

const (
	maxNumber = 1 << 50 // limit for counters and times; leaves room for a few additions
	maxSlots  = 1 << 24 // limit for slot counts; leaves room for a product or a long sum
)

// bounds records the first number that is out of range.
type bounds struct{ err error }

func (b *bounds) number(what string, n uint64) {
	if n > maxNumber && b.err == nil {
		b.err = fmt.Errorf("%w: %s %d", errRange, what, n)
	}
}

func (b *bounds) slots(what string, n int) {
	if (n > maxSlots || n < -maxSlots) && b.err == nil {
		b.err = fmt.Errorf("%w: %s %d", errRange, what, n)
	}
}

func (b *bounds) millis(what string, n int64) {
	if (n > maxNumber || n < -maxNumber) && b.err == nil {
		b.err = fmt.Errorf("%w: %s %d", errRange, what, n)
	}
}

func (b *bounds) counts(what string, c limits.Counts) {
	for _, n := range c {
		b.slots(what, n)
	}
}

func (b *bounds) limits(ls map[string]limits.Limit) {
	for _, l := range ls {
		b.slots("limit", l.Max)
		b.number("version of a limit", l.Ver)
	}
}

func (b *bounds) item(i limits.Item) {
	b.slots("return", i.Return)
	b.slots("demand", i.Demand)
	b.slots("fixed", i.Fixed)
	b.slots("spare", i.Spare)
	b.slots("ahead", i.Ahead)
	b.millis("age", i.Age)
	b.millis("unserved", i.Unserved)
	b.millis("patience", i.Patience)
	for _, m := range i.Moves {
		b.slots("move", m.N)
	}
}

// checkRanges checks every number in op, which may have come from another node.
func checkRanges(op limits.Op) error {
	var b bounds
	switch op := op.(type) {
	case limits.Join:
		b.number("epoch", op.Epoch.N)
		b.counts("declared", op.Declared)
	case limits.Sync:
		b.number("epoch", op.Epoch.N)
		b.number("seq", op.Seq)
		b.number("ack", op.Ack)
		for _, i := range op.Items {
			b.item(i)
		}
	case limits.Reassert:
		b.number("epoch", op.Epoch.N)
		b.number("seq", op.Seq)
		b.counts("own", op.Owned)
		b.counts("declared", op.Declared)
		b.limits(op.Limits)
	case limits.Recover:
		b.number("epoch", op.Have.N)
		b.limits(op.Limits)
	case limits.Close:
		b.number("epoch", op.Epoch.N)
		for _, c := range op.Booked {
			b.counts("booked", c)
		}
	case limits.Reap:
		b.number("epoch", op.Epoch.N)
		b.number("renewals", op.Renewals)
		b.slots("quorum", op.Quorum)
	case limits.Declare:
		b.number("epoch", op.Epoch.N)
		b.number("number", op.No)
		b.counts("declared", op.Declared)
	}
	return b.err
}
