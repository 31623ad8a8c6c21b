package fleet

import (
	"bufio"
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

// unended counts this machine's half-closed connections to the given server ports: the local end is
// closed, and the server's is not. That includes the connections of a dead process, which the kernel
// goes on closing. unheard is how many of them got no acknowledgement, and have retransmitted their
// FIN.
func unended(ports []int) (all, unheard int, err error) {
	for _, name := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		f, err := os.Open(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue // the file is missing without IPv6
		}
		if err != nil {
			return 0, 0, err
		}
		n, u, err := countHalfClosed(f, ports)
		f.Close()
		if err != nil {
			return 0, 0, err
		}
		all, unheard = all+n, unheard+u
	}
	return all, unheard, nil
}

// countHalfClosed reads lines such as
//
//	0: 0100007F:C350 0100007F:0599 04 00000001:00000000 01:00000014 00000002 ...
//
// with the local and remote address, the state, queues, a timer and the retransmission count, all
// in hexadecimal.
func countHalfClosed(r io.Reader, ports []int) (all, unheard int, err error) {
	const finWait1, finWait2 = "04", "05"
	lines := bufio.NewScanner(r)
	for lines.Scan() {
		f := strings.Fields(lines.Text())
		if len(f) < 7 || f[3] != finWait1 && f[3] != finWait2 {
			continue
		}
		_, port, _ := strings.Cut(f[2], ":")
		if p, err := strconv.ParseUint(port, 16, 16); err != nil || !slices.Contains(ports, int(p)) {
			continue
		}
		if all++; f[3] == finWait1 && strings.Trim(f[6], "0") != "" {
			unheard++
		}
	}
	return all, unheard, lines.Err()
}

// orphanTimeout returns the kernel's tcp_fin_timeout. Once a server's host has acknowledged the close
// of a dead process's socket, the kernel waits this long for the server's own FIN. It then drops the
// socket.
func orphanTimeout() time.Duration {
	text, _ := os.ReadFile("/proc/sys/net/ipv4/tcp_fin_timeout") // empty after an error
	if seconds, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil {
		return time.Duration(seconds) * time.Second
	}
	return time.Minute
}
