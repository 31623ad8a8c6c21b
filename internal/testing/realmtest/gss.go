package realmtest

import (
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"testing"
)

//go:embed gss.py
var gssScript string

// gssRequest and gssResponse are the lines that gss.py reads and writes.
type gssRequest struct {
	Cache   string `json:"cache,omitempty"`
	SPN     string `json:"spn,omitempty"`
	SPNEGO  bool   `json:"spnego"`
	Mutual  bool   `json:"mutual"`
	Seconds int    `json:"seconds,omitempty"`
	Keytab  string `json:"keytab,omitempty"`
	Token   []byte `json:"token,omitempty"`
	Binding []byte `json:"binding,omitempty"`
}

type gssResponse struct {
	Token  []byte `json:"token"`
	Client string `json:"client"`
	Bound  bool   `json:"bound"`
	Error  string `json:"error"`
}

// gssProcess is a running gss.py, which handles one request at a time.
type gssProcess struct {
	mu  sync.Mutex
	in  *json.Encoder
	out *json.Decoder
}

func startGSS(t testing.TB, env []string) *gssProcess {
	t.Helper()
	cmd := exec.Command(python, "-I", "-c", gssScript)
	cmd.Env, cmd.Stderr = append(cmd.Environ(), env...), os.Stderr
	in, err := cmd.StdinPipe()
	check(t, err)
	out, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())
	t.Cleanup(func() { check(t, errors.Join(in.Close(), cmd.Wait())) })
	return &gssProcess{in: json.NewEncoder(in), out: json.NewDecoder(out)}
}

func (p *gssProcess) call(request gssRequest) (response gssResponse, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err = p.in.Encode(request); err == nil {
		err = p.out.Decode(&response)
	}
	if err != nil {
		return response, fmt.Errorf("gss.py: %w", err)
	}
	if response.Error != "" {
		return response, fmt.Errorf("GSS-API: %s", response.Error)
	}
	return response, nil
}
