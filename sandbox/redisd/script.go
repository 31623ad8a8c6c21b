package redisd

import (
	"crypto/sha1"
	_ "embed"
	"encoding/hex"
	"strings"

	"github.com/alicebob/miniredis/v2/server"
)

//go:embed prelude.lua
var prelude string

// wrapping is the Lua text around each script, which makes miniredis run it as
// Redis would.
type wrapping struct{ before string }

// newWrapping joins the prelude into one line, so that the lines of a script keep their
// numbers in messages.
func newWrapping() wrapping {
	var b strings.Builder
	for line := range strings.Lines(prelude) {
		if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "--") {
			b.WriteString(line + " ")
		}
	}
	return wrapping{before: b.String() + "return __run(function() "}
}

func (w wrapping) wrap(script, sha string) string {
	// The line break ends a comment on the script's last line.
	return w.before + script + "\nend, '" + sha + "')"
}

func (w wrapping) isWrapped(script string) bool { return strings.HasPrefix(script, w.before) }

func shaOf(script string) string {
	sum := sha1.Sum([]byte(script))
	return hex.EncodeToString(sum[:])
}

// eval wraps the script and dispatches the command again. It leaves an already wrapped
// script to miniredis.
func (h *handler) eval(c *server.Peer, cmd string, args []string) bool {
	if len(args) < 2 || h.wrap.isWrapped(args[0]) {
		return false
	}
	sha := shaOf(args[0])
	h.cacheScript(sha, args[0])
	h.srv.Dispatch(c, append([]string{cmd, h.wrap.wrap(args[0], sha)}, args[1:]...))
	return true
}

func (h *handler) evalSHA(c *server.Peer, cmd string, args []string) bool {
	if len(args) < 2 {
		return false
	}
	sha := strings.ToLower(args[0])
	script, ok := h.cachedScript(sha)
	if !ok {
		c.WriteError("NOSCRIPT No matching script. Please use EVAL.")
		return true
	}
	cmd = strings.Replace(cmd, "EVALSHA", "EVAL", 1)
	h.srv.Dispatch(c, append([]string{cmd, h.wrap.wrap(script, sha)}, args[1:]...))
	return true
}

func (h *handler) script(c *server.Peer, args []string) bool {
	if len(args) == 0 {
		return false
	}
	switch sub := strings.ToLower(args[0]); {
	case sub == "load" && len(args) == 2 && !h.wrap.isWrapped(args[1]):
		sha := shaOf(args[1])
		reply := h.dispatch(c, "SCRIPT", "LOAD", h.wrap.wrap(args[1], sha))
		if !strings.HasPrefix(reply, "$") { // the script does not compile, or the command is not allowed here
			c.WriteRaw(reply)
			return true
		}
		h.cacheScript(sha, args[1])
		c.WriteBulk(sha)
	case sub == "exists" && len(args) > 1:
		c.WriteLen(len(args) - 1)
		for _, sha := range args[1:] {
			n := 0
			if _, ok := h.cachedScript(strings.ToLower(sha)); ok {
				n = 1
			}
			c.WriteInt(n)
		}
	case sub == "flush":
		h.s.mu.Lock()
		h.s.scripts = map[string]string{}
		h.s.mu.Unlock()
		c.WriteOK()
	default:
		return false
	}
	return true
}

func (h *handler) cacheScript(sha, script string) {
	h.s.mu.Lock()
	defer h.s.mu.Unlock()
	h.s.scripts[sha] = script
}

func (h *handler) cachedScript(sha string) (script string, ok bool) {
	h.s.mu.Lock()
	defer h.s.mu.Unlock()
	script, ok = h.s.scripts[sha]
	return script, ok
}
