package admincmd

import (
	"fmt"
	"strings"

	"sluice.internal/sluice.git/admin/fleetsummary"
	"sluice.internal/sluice.git/admin/remedy"
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/analysis/inspect/blocking"
	"sluice.internal/sluice.git/cmd/node/cli/terminal"
	"sluice.internal/sluice.git/internal/plural"
)

// headBlockers lists the blockers that the server has confirmed.
func (v view) headBlockers(s Snapshot) *section {
	return v.holderSection("HEAD BLOCKER", terminal.Red, s, func(h fleetsummary.Holder) (text string, details []string) {
		if !h.Confirmed {
			return "", nil
		}
		setAside := ""
		if h.SetAside > 0 {
			setAside = fmt.Sprintf(" Sluice has set aside %d of the requests, to free their connections.", h.SetAside)
		}
		details = v.indented(fmt.Sprintf("The server confirms that it blocks %s, on %d of the bucket's connections.%s %s",
			plural.Count(h.BlockedRequests, "request"), h.BlockedConnections, setAside, h.Remedy))
		if h.KillCommand != "" {
			details = append(details, v.indented("This console command disconnects it, unless it has continued since:")...)
			details = append(details, indent+status.Printable(h.KillCommand)) // not wrapped, so that it can be copied
		}
		return describeHolder(h, h.InactiveMS), details
	})
}

// guessedBlockers lists the likely blockers of buckets whose server has not answered.
func (v view) guessedBlockers(s Snapshot) *section {
	return v.holderSection("LIKELY BLOCKER", terminal.Red, s, func(h fleetsummary.Holder) (text string, details []string) {
		if !h.LikelyBlocker || h.Confirmed {
			return "", nil
		}
		for _, other := range h.OtherCandidates {
			details = append(details, v.indented("Or "+strings.TrimPrefix(describeHolder(other, other.InactiveMS), other.Bucket+": "))...)
		}
		return describeHolder(h, h.InactiveMS), append(details, v.indented(h.Warning)...)
	})
}

// suspects lists the clients that may hold locks, in buckets that have a queue but no likely blocker.
func (v view) suspects(s Snapshot) *section {
	return v.holderSection("EXAMINE FIRST", terminal.Plain, s, func(h fleetsummary.Holder) (text string, details []string) {
		if !h.Suspect {
			return "", nil
		}
		return describeHolder(h, h.HeldMS), nil
	})
}

func (v view) holders(s Snapshot) *section {
	return v.holderSection("HELD LONGEST", terminal.Plain, s, func(h fleetsummary.Holder) (text string, details []string) {
		if h.LikelyBlocker || h.Suspect {
			return "", nil
		}
		if h.Remedy != "" {
			details = v.indented(h.Remedy)
		}
		return describeHolder(h, h.HeldMS), details
	})
}

// holderSection makes a section of the holders for which describe returns a text.
func (v view) holderSection(heading string, color terminal.Color, s Snapshot, describe func(fleetsummary.Holder) (text string, details []string)) *section {
	var texts []string
	var details [][]string
	for _, h := range s.Holders {
		if text, lines := describe(h); text != "" {
			texts = append(texts, text)
			details = append(details, lines)
		}
	}
	c := v.sentences(heading, color, texts)
	for i, lines := range details {
		c.entries[i] = append(c.entries[i], lines...)
	}
	return c
}

func describeHolder(h fleetsummary.Holder, ms int64) string {
	text := fmt.Sprintf("%s: spid %d", h.Bucket, h.SPID)
	switch {
	case h.Finding == blocking.NoSession:
		return text + ", which is not a session"
	case h.Finding == blocking.Outside:
		text += " outside the pool"
	case h.Node != "":
		text += " on " + h.Node
	}
	text += ", " + identity(h.User, h.Database, h.App)
	if h.Host != "" {
		text += " from " + identity(h.Host, "", "")
	}
	if ms > 0 || !h.Confirmed {
		text += ", " + fleetsummary.Age(ms)
	}
	if h.UnreadMS > 0 {
		h.Phase = "not reading its result"
	}
	text += ", " + h.Phase
	if h.InTransaction {
		text += " in a transaction"
	}
	if h.MayHaveWritten {
		text += " that may have written"
	}
	if h.Pins != "" && (h.Pins != remedy.TransactionPin || !h.InTransaction) { // that pin is the transaction itself
		text += ", pinned by " + h.Pins
	}
	return text
}
