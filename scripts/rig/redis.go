package rig

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Redis persistence modes.
const (
	PersistNone = "none"
	PersistRDB  = "rdb"
	PersistAOF  = "aof"
)

// Redis is a real Redis with a directory of its own.
type Redis struct {
	path        string   // path of the program
	prefix      []string // command prefix that runs Redis in its namespace
	host        string
	port        int
	dir         string
	persistence string
	extra       []string // additional arguments
	replicaOf   *Redis   // its master at startup; nil: it is the master
	bus         int      // Redis Cluster bus port
	config      string   // Sentinel configuration file; empty: not a Sentinel
	password    string   // of the default user; empty: none
	proc        *Process
}

const (
	redisPort         = 6379
	redisStartTimeout = 10 * time.Second
	redisStopTimeout  = 5 * time.Second
	dumpFile          = "dump.rdb"
	oldDumpFile       = "old.rdb"
	appendDir         = "appendonlydir"
)

// NewRedis returns a server without persistence on a port of 127.0.0.1. Start runs it.
func NewRedis(dir string, port int) *Redis {
	return &Redis{path: "redis-server", host: "127.0.0.1", port: port, dir: dir, persistence: PersistNone}
}

// Secure makes the next start require a password, and also accept TLS on another port. pemFile has the
// certificate and its key.
func (r *Redis) Secure(password string, tlsPort int, pemFile string) {
	r.password = password
	r.extra = append(r.extra, "--requirepass", password,
		"--tls-port", strconv.Itoa(tlsPort), "--tls-cert-file", pemFile, "--tls-key-file", pemFile, "--tls-auth-clients", "no")
}

// Address is host:port.
func (r *Redis) Address() string { return net.JoinHostPort(r.host, strconv.Itoa(r.port)) }

// Start runs the server with the data in its directory, and waits until it responds.
func (r *Redis) Start(ctx context.Context) error {
	argv := append(append([]string(nil), r.prefix...), r.path)
	if r.config != "" {
		return r.run(ctx, append(argv, r.config, "--sentinel"))
	}
	argv = append(argv,
		"--port", strconv.Itoa(r.port), "--bind", r.host, "--protected-mode", "no", "--dir", r.dir,
		"--dbfilename", dumpFile, "--appenddirname", appendDir, "--maxmemory-policy", "noeviction", "--daemonize", "no")
	switch r.persistence {
	case PersistRDB:
		argv = append(argv, "--save", "1 1", "--appendonly", "no")
	case PersistAOF:
		argv = append(argv, "--save", "", "--appendonly", "yes", "--appendfsync", "everysec")
	default:
		argv = append(argv, "--save", "", "--appendonly", "no")
	}
	if argv = append(argv, r.extra...); r.replicaOf != nil {
		argv = append(argv, "--replicaof", r.replicaOf.host, strconv.Itoa(r.replicaOf.port))
	}
	return r.run(ctx, argv)
}

// run starts the command and waits until the server answers.
func (r *Redis) run(ctx context.Context, argv []string) error {
	p, err := StartProcess("redis", filepath.Join(r.dir, "redis.log"), argv)
	if err != nil {
		return err
	}
	r.proc = p
	if !Eventually(ctx, redisStartTimeout, func() bool { return !p.Running() || r.Command("PING") == nil }) || !p.Running() {
		return fmt.Errorf("redis does not answer at %s:\n%s", r.Address(), p.Tail())
	}
	return nil
}

// Command sends one command of unquoted words, and fails on an error reply.
func (r *Redis) Command(line string) error {
	c, err := net.DialTimeout("tcp", r.Address(), time.Second)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.SetDeadline(time.Now().Add(redisStopTimeout)); err != nil {
		return err
	}
	if r.password != "" {
		if err := exchangeLine(c, "AUTH "+r.password); err != nil {
			return err
		}
	}
	return exchangeLine(c, line)
}

// exchangeLine sends a command, and reads the first line of its reply.
func exchangeLine(c net.Conn, line string) error {
	words := strings.Fields(line)
	text := fmt.Sprintf("*%d\r\n", len(words))
	for _, w := range words {
		text += fmt.Sprintf("$%d\r\n%s\r\n", len(w), w)
	}
	if _, err := io.WriteString(c, text); err != nil {
		return err
	}
	answer, err := bufio.NewReader(c).ReadString('\n')
	if err == nil && strings.HasPrefix(answer, "-") {
		err = errors.New(strings.TrimSpace(answer[1:]))
	}
	if err != nil {
		return fmt.Errorf("redis: %s: %w", line, err)
	}
	return nil
}

// Persistence is how the server keeps its data.
func (r *Redis) Persistence() string { return r.persistence }

// Kill ends the server without letting it save anything.
func (r *Redis) Kill() error {
	if r.proc == nil {
		return nil
	}
	return r.proc.End(syscall.SIGKILL, redisStopTimeout)
}

// Empty deletes the data, so that the next start is empty.
func (r *Redis) Empty() error {
	return errors.Join(ignoreMissing(os.Remove(filepath.Join(r.dir, dumpFile))), os.RemoveAll(filepath.Join(r.dir, appendDir)))
}

// Save writes the RDB snapshot, which the next start reads if there is no append-only file. Redis
// refuses it during a background save.
func (r *Redis) Save() (err error) {
	Eventually(context.Background(), redisStopTimeout, func() bool {
		err = r.Command("SAVE")
		return err == nil || !strings.Contains(err.Error(), "save already in progress")
	})
	return err
}

// KeepCopy writes a snapshot and keeps a copy for BringBackCopy.
func (r *Redis) KeepCopy() error {
	if err := r.Save(); err != nil {
		return err
	}
	data, err := os.ReadFile(filepath.Join(r.dir, dumpFile))
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(r.dir, oldDumpFile), data, 0o600)
}

// BringBackCopy restores the snapshot of KeepCopy for the next start.
func (r *Redis) BringBackCopy() error {
	if err := r.Empty(); err != nil {
		return err
	}
	if r.persistence == PersistAOF {
		r.persistence = PersistRDB // otherwise Redis would read only the append-only file
	}
	return ignoreMissing(os.Rename(filepath.Join(r.dir, oldDumpFile), filepath.Join(r.dir, dumpFile)))
}

// Pause suspends the process until Resume.
func (r *Redis) Pause() error  { return r.proc.Signal(syscall.SIGSTOP) }
func (r *Redis) Resume() error { return r.proc.Signal(syscall.SIGCONT) }

// Hang makes the server accept commands without responding, for the duration d.
func (r *Redis) Hang(d time.Duration) error {
	return r.Command(fmt.Sprintf("CLIENT PAUSE %d ALL", d.Milliseconds()))
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
