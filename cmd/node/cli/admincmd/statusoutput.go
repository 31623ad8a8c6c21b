package admincmd

import (
	"context"
	"io"
	"time"

	"sluice.internal/sluice.git/admin/fleetsummary"
	"sluice.internal/sluice.git/cmd/node/cli/tableview"
	"sluice.internal/sluice.git/cmd/node/cli/terminal"
	"sluice.internal/sluice.git/internal/sleep"
)

// StatusOutput prints snapshots.
type StatusOutput struct {
	Writer    io.Writer
	All, JSON bool
}

// pipedLines is the maximum number of lines if the output is not a terminal.
const pipedLines = 40

// Print prints one snapshot.
func (o StatusOutput) Print(s Snapshot) error {
	if o.JSON {
		return tableview.WriteJSON(o.Writer, s, "  ")
	}
	_, err := io.WriteString(o.Writer, o.text(s))
	return err
}

func (o StatusOutput) text(s Snapshot) string {
	switch screen := terminal.Detect(o.Writer); {
	case o.All:
		screen.Width = 0
		return s.Text(screen, 0)
	case screen.Height > 0:
		return s.Text(screen, max(screen.Height-1, 1)) // one line is for the prompt
	default:
		return s.Text(screen, pipedLines)
	}
}

// Watch prints snapshots until ctx ends. It shows errors and continues, since a node may restart.
func (o StatusOutput) Watch(ctx context.Context, interval time.Duration, collect func() (Snapshot, error)) error {
	for {
		s, failure := collect()
		if ctx.Err() == nil {
			if err := o.refresh(s, failure); err != nil {
				return err
			}
		}
		if !sleep.For(ctx, interval) {
			return nil
		}
	}
}

func (o StatusOutput) refresh(s Snapshot, failure error) error {
	screen, now := terminal.Detect(o.Writer), time.Now()
	var text string
	switch {
	case o.JSON && failure != nil:
		return tableview.WriteJSON(o.Writer, map[string]any{"status": fleetsummary.Unknown, "time": now, "error": failure.Error()}, "")
	case o.JSON:
		return tableview.WriteJSON(o.Writer, s, "")
	case failure != nil:
		text = screen.Paint(terminal.Red, "UNKNOWN at "+now.Format(time.TimeOnly)+":") + " " + failure.Error() + "\n"
	default:
		text = o.text(s)
	}
	if screen.Terminal {
		const homeAndClear = "\x1b[H\x1b[J"
		text = homeAndClear + text
	} else {
		text += "\n"
	}
	_, err := io.WriteString(o.Writer, text)
	return err
}
