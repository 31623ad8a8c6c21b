package mars

import "time"

// epoch is the origin of deadline and Conn.advancedAt, which are Durations because that takes less memory than
// a time.Time.
var epoch = time.Now()

// deadline is a time since epoch. The zero value means none.
type deadline time.Duration

func deadlineAt(t time.Time) deadline {
	if t.IsZero() {
		return 0
	}
	return deadline(time.Since(epoch) + time.Until(t))
}

func (d deadline) left() time.Duration { return time.Duration(d) - time.Since(epoch) }
