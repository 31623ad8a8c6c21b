//go:build linux

package windows

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"sluice.internal/sluice.git/scripts/rig"
)

const linker = "x86_64-w64-mingw32-ld"

// randomShim defines bcryptprimitives.dll, which Go's runtime needs and Wine 8 lacks.
const randomShim = `LIBRARY bcryptprimitives.dll
EXPORTS
ProcessPrng = advapi32.SystemFunction036
`

// registry raises Wine's 10-second timeout for a service to respond, which a busy
// machine can exceed. The service manager reads the value only when it starts.
const registry = `WINE REGISTRY Version 2

#arch=win64

[System\\CurrentControlSet\\Control]
"ServicesPipeTimeout"="180000"
`

// wine is a private Wine prefix with its own server and service manager.
type wine struct {
	dir   string
	shell *rig.Process
}

func requireWine(t *testing.T) {
	if runtime.GOARCH != "amd64" {
		t.Skip("Wine runs windows/amd64 only on amd64")
	}
	for _, program := range []string{"wine", "wineserver", linker} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("%s is not installed (Debian: wine, wine64 and binutils-mingw-w64-x86-64)", program)
		}
	}
}

// bootWine starts creating a Wine prefix. Wine stops its services when its last program
// exits, so an idle shell runs until the test ends or its process is killed.
func bootWine(t *testing.T) *wine {
	w := &wine{dir: t.TempDir()}
	check(t, os.Mkdir(w.prefix(), 0o700))
	check(t, os.WriteFile(filepath.Join(w.prefix(), "system.reg"), []byte(registry), 0o600))
	shell, in, out, err := rig.StartTalking("wine", filepath.Join(w.dir, "wine.log"), w.command("wine", "cmd", "/k", `mkdir C:\booted`))
	check(t, err)
	w.shell = shell
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("Wine's log ends with:\n%s", shell.Tail())
		}
		for _, option := range []string{"--kill", "--wait"} {
			ctx, cancel := context.WithTimeout(context.Background(), hangTimeout)
			argv := w.command("wineserver", option)
			if text, err := exec.CommandContext(ctx, argv[0], argv[1:]...).CombinedOutput(); err != nil {
				t.Errorf("wineserver %s: %v\n%s", option, err, text)
			}
			cancel()
		}
		check(t, errors.Join(in.Close(), out.Close(), shell.End(syscall.SIGKILL, hangTimeout)))
	})
	return w
}

// awaitBoot waits until the prefix can run Go programs.
func (w *wine) awaitBoot(t *testing.T) {
	check(t, w.shell.AwaitReady(t.Context(), 2*hangTimeout, func() bool {
		_, err := os.Stat(w.hostPath(`C:\booted`))
		return err == nil
	}))
	definition, library := filepath.Join(w.dir, "shim.def"), w.hostPath(`C:\windows\system32\bcryptprimitives.dll`)
	if _, err := os.Stat(library); err == nil { // later versions of Wine include the library
		return
	}
	check(t, os.WriteFile(definition, []byte(randomShim), 0o600))
	if out, err := exec.CommandContext(t.Context(), linker, "--shared", "--entry=0", "-o", library, definition).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", linker, err, out)
	}
}

func (w *wine) prefix() string { return filepath.Join(w.dir, "prefix") }

// hostPath translates a path on drive C to a path on the host.
func (w *wine) hostPath(path string) string {
	return filepath.Join(w.prefix(), "drive_c", strings.ReplaceAll(strings.TrimPrefix(path, `C:\`), `\`, "/"))
}

// command wraps argv so that it runs in this Wine prefix with a clean environment. Wine sees
// neither the user's display nor the user's home directory. WINEDLLOVERRIDES keeps Wine from
// downloading Mono and Gecko, and from starting a debugger after a crash.
func (w *wine) command(argv ...string) []string {
	return slices.Concat([]string{
		"env", "--ignore-environment", "--chdir=" + w.prefix(), "PATH=" + os.Getenv("PATH"), "HOME=" + w.dir, "TMPDIR=" + w.dir, "LANG=C.UTF-8",
		"WINEPREFIX=" + w.prefix(), "WINEDEBUG=-all", "WINEDLLOVERRIDES=mscoree,mshtml,winemenubuilder.exe,winedbg.exe=",
	}, withFixedAddresses(), argv)
}

// withFixedAddresses returns a command prefix that turns address randomization off, unless a container forbids
// that. Debian's Wine has no preloader, so a random heap can cover 0x7ffe0000, which Windows programs need.
// Wine then exits with status 1 and no output.
var withFixedAddresses = sync.OnceValue(func() []string {
	if exec.Command("setarch", "--addr-no-randomize", "true").Run() != nil {
		return nil
	}
	return []string{"setarch", "--addr-no-randomize"}
})

// run runs a Windows program, and returns all its output and its exit status.
func (w *wine) run(t *testing.T, program string, args ...string) (output string, status int) {
	t.Helper()
	output, status, err := w.try(t.Context(), program, args...)
	check(t, err)
	return output, status
}

// try is like run, but returns an error, for use outside the test's goroutine.
func (w *wine) try(ctx context.Context, program string, args ...string) (output string, status int, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*hangTimeout)
	defer cancel()
	// Use a file, because a pipe would stay open if a background process of Wine inherited it.
	out, err := os.CreateTemp(w.dir, "output")
	if err != nil {
		return "", 0, err
	}
	defer out.Close()
	argv := append(w.command("wine", program), args...)
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Stdout, cmd.Stderr = out, out
	runErr := cmd.Run()
	text, err := os.ReadFile(out.Name())
	if cmd.ProcessState == nil || !cmd.ProcessState.Exited() {
		return "", 0, fmt.Errorf("%s %q: %w\n%s", program, args, runErr, text)
	}
	return string(text), cmd.ProcessState.ExitCode(), err
}

// start runs a Windows program until the test ends, and returns it with its log file.
func (w *wine) start(t *testing.T, program string, args ...string) (p *rig.Process, log string) {
	t.Helper()
	log = filepath.Join(t.TempDir(), "output.log")
	p, err := rig.StartProcess(program, log, append(w.command("wine", program), args...))
	check(t, err)
	t.Cleanup(func() {
		check(t, p.End(syscall.SIGKILL, hangTimeout))
		logOnFailure(t, log)
	})
	return p, log
}

func logOnFailure(t *testing.T, path string) {
	if text, err := os.ReadFile(path); err == nil && t.Failed() {
		t.Logf("%s ends with:\n%s", filepath.Base(path), text[max(0, len(text)-6000):])
	}
}
