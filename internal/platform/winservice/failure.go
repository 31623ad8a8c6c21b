package winservice

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
)

// recordFailure saves the error that ends the service, for the command that started it.
func (s Service) recordFailure(failure error) (text string) {
	text = failure.Error()
	if errors.Is(failure, fs.ErrPermission) {
		text += fmt.Sprintf("\nthe service runs as %s; to let it read the configured files, run sluice service install again", s.Account())
	}
	_ = os.WriteFile(s.errorFile(), []byte(text+"\n"), 0o600) // the error is also in the event log
	return text
}

// forgetFailure removes the saved error, which no longer applies. The logs still have it.
func (s Service) forgetFailure() { _ = os.Remove(s.errorFile()) }

// WatchFailure notes the current state of the service's error file and crash file. The returned
// function describes a failure that the service has recorded since then. It returns "" if there is
// none.
func (s Service) WatchFailure() func() string {
	errorChanged, crashChanged := watch(s.errorFile()), watch(s.crashFile())
	return func() string {
		if text, err := os.ReadFile(s.errorFile()); err == nil && errorChanged() {
			return strings.TrimSpace(string(text))
		}
		if crashChanged() {
			return "it crashed; please report this as a bug, with " + s.crashFile()
		}
		return ""
	}
}

// watch returns a function that reports whether a file has been written since this call.
func watch(path string) func() bool {
	before, missing := os.Stat(path)
	return func() bool {
		now, err := os.Stat(path)
		return err == nil && now.Size() > 0 && (missing != nil || now.Size() != before.Size() || !now.ModTime().Equal(before.ModTime()))
	}
}

// maxCrashSize is the size above which the crash file is renamed, replacing the previous .old file.
const maxCrashSize = 4 << 20

func (s Service) openCrashFile() (*os.File, error) {
	if info, err := os.Stat(s.crashFile()); err == nil && info.Size() > maxCrashSize {
		_ = os.Rename(s.crashFile(), s.crashFile()+".old") // if a viewer has it open, the next start tries again
	}
	return os.OpenFile(s.crashFile(), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
}
