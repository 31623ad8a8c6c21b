package readonly

import (
	"cmp"
	"slices"
)

// names are stable, because they are metric labels.
var names = [obstacleCount]string{
	Writes:              "writes",
	LockHint:            "lock_hint",
	OtherStatement:      "other_statement",
	Remote:              "linked_server",
	SessionID:           "spid",
	TransactionID:       "id",
	Nested:              "nested",
	ControlsTransaction: "nested",
	Isolation:           "isolation",
	UnreadableCode:      "unreadable_code",
	DynamicSQL:          "unreadable_code",
	CodeNotYetRead:      "unread_code",
	CodeUnconfirmed:     "unconfirmed_code",
	NotDeferred:         "begun_by_sql",
	Failed:              "failed",
	Pinned:              "pinned",
	SilencedState:       "silenced_state",
	UnrestorableValue:   "last_value",
	Server:              "server",
	Disabled:            "raised",
	NotAnalyzed:         "not_analyzed",
	MentionsState:       "mentions_state",
}

// Name returns a short name for metrics.
func (o Obstacle) Name() string { return cmp.Or(names[o], "other") }

// Explained returns the first obstacle whose String is text, or None.
func Explained(text string) Obstacle { return Obstacle(max(slices.Index(explanations[:], text), 0)) }
