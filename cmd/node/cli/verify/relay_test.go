package verify

import (
	"bytes"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"

	"sluice.internal/sluice.git/tds"
)

// violation makes the embedded server break an assumption, by changing the messages
// after the login. Either function may be nil.
type violation struct {
	request  func(m *tds.Message, v tds.Version)
	response func(payload []byte, v tds.Version) []byte
}

// relay starts an unencrypted relay to s that applies the violation, and returns it as a Server.
func relay(t *testing.T, s Server, v violation) Server {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := &net.TCPAddr{IP: net.ParseIP(s.Host), Port: s.Port}
	var wg sync.WaitGroup
	t.Cleanup(func() { l.Close(); wg.Wait() })
	wg.Go(func() {
		for {
			front, err := l.Accept()
			if err != nil {
				return
			}
			wg.Go(func() {
				defer front.Close()
				if back, err := net.DialTCP("tcp", nil, address); err == nil {
					v.serve(front, back)
				}
			})
		}
	})
	s.Port, s.TLS.Mode = l.Addr().(*net.TCPAddr).Port, "off"
	return s
}

func (v violation) serve(front, back net.Conn) {
	defer back.Close()
	forward := func(from, to net.Conn, change func(*tds.Message)) bool {
		m, err := tds.ReadMessage(from, nil, maxResponse)
		if err != nil {
			return false
		}
		change(&m)
		_, err = to.Write(tds.AppendMessage(nil, m.Type, m.Status&^tds.StatusEOM, m.SPID, tds.DefaultPacketSize, m.Payload))
		return err == nil
	}
	var version tds.Version
	for version == 0 {
		if !forward(front, back, func(m *tds.Message) {
			if l, err := tds.DecodeLogin7(m.Payload); m.Type == tds.PacketLogin7 && err == nil {
				version = l.Version
			}
		}) || !forward(back, front, func(*tds.Message) {}) {
			return
		}
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		defer front.Close()
		for forward(back, front, func(m *tds.Message) {
			if v.response != nil {
				m.Payload = v.response(m.Payload, version)
			}
		}) {
		}
	})
	for forward(front, back, func(m *tds.Message) {
		if v.request != nil {
			v.request(m, version)
		}
	}) {
	}
	back.Close()
	wg.Wait()
}

// ignoreReset simulates a server whose reset clears nothing.
func ignoreReset(m *tds.Message, _ tds.Version) { m.Status &^= tds.StatusReset }

// replaceBatch runs sql in place of batches that contain old.
func replaceBatch(old, sql string) func(*tds.Message, tds.Version) {
	return func(m *tds.Message, v tds.Version) {
		if b, err := tds.DecodeSQLBatch(m.Payload, v); m.Type == tds.PacketSQLBatch && err == nil && strings.Contains(b.Text, old) {
			b.Text = sql
			m.Payload = b.Append(nil, v)
		}
	}
}

// unscoped runs sql as a batch in place of every RPC, so that its effects last.
func unscoped(sql string) func(*tds.Message, tds.Version) {
	return func(m *tds.Message, v tds.Version) {
		if m.Type == tds.PacketRPC {
			m.Type, m.Payload = tds.PacketSQLBatch, tds.SQLBatch{Text: sql}.Append(nil, v)
		}
	}
}

// executeAsBatch runs the text of an sp_executesql RPC as a batch, so that its effects last.
func executeAsBatch(m *tds.Message, v tds.Version) {
	if at := bytes.Index(m.Payload, tds.AppendUTF16(nil, "SET ")); m.Type == tds.PacketRPC && at >= 0 {
		m.Type, m.Payload = tds.PacketSQLBatch, append(tds.AppendAllHeaders(nil, 0, v), m.Payload[at:]...)
	}
}

// loseBulkRow removes the row with the value 20 from a bulk load.
func loseBulkRow(m *tds.Message, _ tds.Version) {
	if m.Type == tds.PacketBulkLoad {
		m.Payload = bytes.Replace(m.Payload, []byte{byte(tds.TokenRow), 4, 20, 0, 0, 0}, nil, 1)
	}
}

// chain applies several changes to each request.
func chain(changes ...func(*tds.Message, tds.Version)) func(*tds.Message, tds.Version) {
	return func(m *tds.Message, v tds.Version) {
		for _, change := range changes {
			change(m, v)
		}
	}
}

// keysAndSeed emulates two features that the embedded server lacks: a temporary key by a temporary
// table, and the seed of RAND by CONTEXT_INFO.
func keysAndSeed(m *tds.Message, v tds.Version) {
	chain(
		replaceBatch("CREATE SYMMETRIC KEY", createTemp),
		replaceBatch("OPEN SYMMETRIC KEY", "DELETE #sluice_verify"),
		replaceBatch(readOpenKeys, tempExists),
		replaceBatch(seedRandom, setContext),
		replaceBatch(readRandom, readContext),
	)(m, v)
}

type tokenFunc func(t tds.Token, body []byte, at int)

func (f tokenFunc) Token(t tds.Token, body []byte, at int) error {
	f(t, body, at)
	return nil
}

// dropTokens removes the matching tokens. header is the size of a token's type and length fields.
func dropTokens(header int, match func(tds.Token, []byte) bool) func([]byte, tds.Version) []byte {
	return func(payload []byte, v tds.Version) []byte {
		var kept []byte
		from := 0
		w := tds.Walker{Handler: tokenFunc(func(t tds.Token, body []byte, at int) {
			if match(t, body) {
				kept, from = append(kept, payload[from:at-header]...), at+len(body)
			}
		})}
		w.Reset(v)
		_ = w.Walk(payload) // the client reports parse errors
		return append(kept, payload[from:]...)
	}
}

func dropEnv(types ...tds.EnvType) func([]byte, tds.Version) []byte {
	return dropTokens(3, func(t tds.Token, body []byte) bool {
		return t == tds.TokenEnvChange && slices.Contains(types, tds.EnvType(body[0]))
	})
}
