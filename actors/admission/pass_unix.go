//go:build unix

package admission

import (
	"errors"
	"os"
	"runtime"
	"syscall"
	"time"
)

// passes detects the end of a pass by sending a byte through a pipe. The runtime polls for that byte
// when it has nothing else to run, and finds it behind the sockets that were ready earlier.
// runtime.Gosched alone would not do: while a goroutine keeps yielding, sockets are polled only every 10 ms.
type passes struct {
	r, w *os.File
	raw  syscall.RawConn // of r
	wfd  uintptr         // of w, which is closed only after the last pass
	sent bool
	b    [1]byte
	step func(fd uintptr) bool
}

func newPasses() (*passes, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	p := &passes{r: r, w: w}
	p.step = p.sendOrReceive
	if err := p.connect(); err != nil {
		p.close()
		return nil, err
	}
	return p, nil
}

func (p *passes) connect() (err error) {
	if p.raw, err = p.r.SyscallConn(); err != nil {
		return err
	}
	w, err := p.w.SyscallConn()
	if err != nil {
		return err
	}
	return w.Control(func(fd uintptr) { p.wfd = fd }) // File.Fd would make writes block
}

// await returns after one pass.
func (p *passes) await() {
	p.sent = false
	_ = p.raw.Read(p.step) // if the pipe cannot be polled, the yield must do
	runtime.Gosched()      // the goroutines that one poll has found run in no particular order
}

// sendOrReceive is the callback of RawConn.Read. It returns false to wait for the poller.
func (p *passes) sendOrReceive(fd uintptr) (done bool) {
	if !p.sent {
		p.sent = true
		return writeByte(p.wfd, &p.b) != nil
	}
	return !errors.Is(readByte(fd, &p.b), syscall.EAGAIN)
}

func (p *passes) close() {
	_ = p.r.Close()
	_ = p.w.Close()
}

// cpuTime returns the CPU time that the process has used.
func cpuTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // cannot fail with these arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
