package main

import (
	"fmt"
	"io"
	"regexp"
	"strings"
	"sync"
	"time"

	"sluice.internal/sluice.git/tds"
)

// tracer writes one line for each request that crosses a link.
type tracer struct {
	mu    sync.Mutex
	out   io.Writer
	label string
	start time.Time
}

func (t *tracer) request(connection int, h tds.Header, payload []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	fmt.Fprintf(t.out, "%s\t%d\t%.2f\t%s\n", t.label, connection, time.Since(t.start).Seconds()*1000, describeRequest(h, payload))
}

// asciiText matches ASCII text in UTF-16, so that the trace need not parse RPC parameters.
var asciiText = regexp.MustCompile(`([ -~\n\r]\x00){6,}`)

// describeRequest describes the first packet of a request.
func describeRequest(h tds.Header, payload []byte) string {
	kind := h.Type.String()
	if h.Status&(tds.StatusReset|tds.StatusResetSkipTran) != 0 {
		kind = "reset + " + kind
	}
	headers, err := tds.DecodeAllHeaders(payload, protocol)
	if err != nil {
		return kind
	}
	body := payload[headers.Size:]
	switch h.Type {
	case tds.PacketTransMgr:
		if m, err := tds.DecodeTransMgr(payload, protocol); err == nil {
			names := map[tds.TransMgrType]string{tds.TMBegin: "begin", tds.TMCommit: "commit", tds.TMRollback: "rollback"}
			return fmt.Sprintf("%s %s, isolation %d, begin next %t", kind, names[m.Type], m.Isolation, m.BeginNext)
		}
	case tds.PacketRPC:
		if call, err := tds.DecodeRPCHeader(body); err == nil {
			kind, body = kind+" "+call.Proc(), body[call.Size:]
		}
	}
	for _, text := range asciiText.FindAll(body, -1) {
		kind += fmt.Sprintf(" %q", strings.ReplaceAll(string(text), "\x00", ""))
	}
	return kind
}
