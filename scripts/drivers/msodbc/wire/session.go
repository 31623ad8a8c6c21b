package main

import (
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// session is a connection with the state that the driver keeps for it.
type session struct {
	*tdstest.Client
	autocommit      bool
	transactionUsed bool    // a request was sent since the transaction began
	handle          int32   // handle of the most recently prepared statement
	outputs         []int32 // output parameters of the last response
}

// connect logs in as the driver does. With autocommit off, which is the default
// of most Python packages built on the driver, it begins a transaction at once.
func connect(autocommit bool) (*session, error) {
	c, err := tdstest.Dial(net.JoinHostPort(os.Getenv("TDS_HOST"), os.Getenv("TDS_PORT")))
	if err != nil {
		return nil, err
	}
	if err := c.Conn().SetDeadline(time.Now().Add(time.Minute)); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	cfg := tdstest.ClientConfig{
		Encryption: tds.EncryptOff,                                                      // Encrypt=no: only the login is encrypted
		TLS:        &tls.Config{InsecureSkipVerify: true, MaxVersion: tls.VersionTLS12}, //nolint:gosec // TrustServerCertificate=yes
		Login: tds.Login7{
			Version: tds.V74, OptionFlags1: 0xE0, OptionFlags2: 0x03, ClientLCID: 0x409,
			HostName: "client", AppName: "drivers", CltIntName: "ODBC", ServerName: os.Getenv("TDS_HOST") + "," + os.Getenv("TDS_PORT"),
			UserName: os.Getenv("TDS_USER"), Password: os.Getenv("TDS_PASSWORD"), Database: os.Getenv("TDS_DATABASE"),
			Features: []tds.Feature{
				{ID: tds.FeatureUserAgent, Data: tds.AppendUTF16(nil, "1|MS-ODBC|18.6.2.1|x86_64|Linux|Linux|Unknown")},
				{ID: tds.FeatureSessionRecovery},
				{ID: tds.FeatureDataClassification, Data: []byte{1}},
				{ID: tds.FeatureUTF8Support, Data: []byte{1}},
				{ID: tds.FeatureAzureDNSCaching},
			},
		},
	}
	if slices.Contains(strings.Split(os.Getenv("TDS_ENCRYPT"), ","), "on") {
		cfg.Encryption = tds.EncryptOn
	}
	if err := c.Connect(cfg); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	s := &session{Client: c, autocommit: autocommit}
	if !autocommit {
		if _, err := s.sendTransMgr(tds.TransMgr{Type: tds.TMBegin}); err != nil {
			return nil, errors.Join(err, c.Close())
		}
	}
	return s, nil
}

// withSession calls work with a new session.
func withSession(autocommit bool, work func(s *session) (string, error)) (string, error) {
	s, err := connect(autocommit)
	if err != nil {
		return "", err
	}
	text, err := work(s)
	return text, errors.Join(err, s.Close())
}

func (s *session) sendTransMgr(t tds.TransMgr) (string, error) {
	if err := s.TransMgr(t); err != nil {
		return "", err
	}
	return s.readResponse()
}

// end commits or rolls back, and begins the next transaction in the same message. Like the driver,
// it sends nothing for an empty transaction.
func (s *session) end(how tds.TransMgrType) (string, error) {
	if !s.transactionUsed {
		return "", nil
	}
	s.transactionUsed = false
	return s.sendTransMgr(tds.TransMgr{Type: how, BeginNext: !s.autocommit})
}

func (s *session) batch(text string) (string, error) {
	s.transactionUsed = true
	if err := s.Batch(text, 0); err != nil {
		return "", err
	}
	return s.readResponse()
}

func (s *session) call(proc tds.ProcID, options uint16, params ...param) (string, error) {
	var b []byte
	for _, p := range params {
		b = p.append(b)
	}
	s.transactionUsed = true
	if err := s.RPC(tds.RPCHeader{ProcID: proc, Options: options}, b, 0); err != nil {
		return "", err
	}
	return s.readResponse()
}

// param is an RPC parameter: an int, an int output, or text.
type param struct {
	n    int32
	null bool
	out  bool
	text *string
}

func in(n int32) param    { return param{n: n} }
func out(n int32) param   { return param{n: n, out: true} }
func nullOutput() param   { return param{null: true, out: true} }
func text(s string) param { return param{text: &s} }

func (p param) append(b []byte) []byte {
	if p.text != nil {
		u := tds.AppendUTF16(nil, *p.text)
		b = tds.ParamHeader{Type: tds.TypeInfo{ID: tds.TypeNVarChar, Size: max(2, len(u)), Collation: [5]byte{0x09, 0x04, 0xD0, 0, 0x34}}}.Append(b)
		return append(binary.LittleEndian.AppendUint16(b, uint16(len(u))), u...)
	}
	h := tds.ParamHeader{Type: tds.TypeInfo{ID: tds.TypeIntN, Size: 4}}
	if p.out {
		h.Status = tds.ParamByRef
	}
	if b = h.Append(b); p.null {
		return append(b, 0)
	}
	return binary.LittleEndian.AppendUint32(append(b, 4), uint32(p.n))
}

// readResponse reads a response and renders the parts that an application sees.
func (s *session) readResponse() (string, error) {
	r, err := s.Read()
	if err != nil {
		return "", err
	}
	s.outputs = s.outputs[:0]
	return s.render(r.Message.Payload)
}

func (s *session) render(b []byte) (string, error) {
	var seen []string
	var cols []tds.Column
	for len(b) > 0 {
		if kind := tds.Token(b[0]); kind == tds.TokenColMetadata {
			c, n, err := tds.DecodeColMetadata(b[1:], s.Version)
			if err != nil {
				return "", err
			}
			names := make([]string, len(c))
			for i := range c {
				names[i] = c[i].Name
			}
			cols, b = c, b[1+n:]
			seen = append(seen, "["+strings.Join(names, ",")+"]")
			continue
		} else if kind == tds.TokenRow {
			row, rest, err := renderIntRow(b[1:], cols)
			if err != nil {
				return "", err
			}
			seen, b = append(seen, row), rest
			continue
		} else if kind == tds.TokenReturnValue {
			out, rest, err := s.parseReturnValue(b[1:])
			if err != nil {
				return "", err
			}
			seen, b = append(seen, out), rest
			continue
		}
		kind, body, rest, err := tds.NextToken(b, s.Version)
		if err != nil {
			return "", err
		}
		b = rest
		text, err := s.token(kind, body)
		if err != nil {
			return "", err
		}
		if text != "" {
			seen = append(seen, text)
		}
	}
	return strings.Join(seen, " "), nil
}

// parseReturnValue parses a RETURNVALUE token. All output parameters in this program are ints.
func (s *session) parseReturnValue(b []byte) (text string, rest []byte, err error) {
	const fixed = 2 + 1 + 1 + 4 + 2 + 2 + 1 // ordinal, length of the name, status, user type, flags, type, length
	if len(b) < fixed || len(b) < fixed+2*int(b[2]) {
		return "", nil, tds.ErrShort
	}
	size := fixed + 2*int(b[2])
	size += int(b[size-1])
	if len(b) < size {
		return "", nil, tds.ErrShort
	}
	v, err := tds.DecodeReturnValue(b[:size], s.Version, false)
	if err != nil {
		return "", nil, err
	}
	n := int32(0)
	if len(v.Value) == 5 {
		n = int32(binary.LittleEndian.Uint32(v.Value[1:]))
	}
	s.outputs = append(s.outputs, n)
	if v.Ordinal == 0 { // a handle, whose value is arbitrary
		s.handle = n
		return "handle", b[size:], nil
	}
	return fmt.Sprintf("out%d(%d)", v.Ordinal, n), b[size:], nil
}

func (s *session) token(kind tds.Token, body []byte) (string, error) {
	switch kind {
	case tds.TokenError, tds.TokenInfo:
		e, err := tds.DecodeServerError(body, s.Version)
		if err != nil {
			return "", err
		}
		return fmt.Sprintf("message(%d,class %d,%q)", e.Number, e.Class, e.Text), nil
	case tds.TokenReturnStatus:
		return fmt.Sprintf("status(%d)", int32(binary.LittleEndian.Uint32(body))), nil
	}
	return "", nil
}

// renderIntRow renders a row of ints.
func renderIntRow(b []byte, cols []tds.Column) (row string, rest []byte, err error) {
	values := make([]string, len(cols))
	for i, c := range cols {
		size := 4
		if c.Type.ID == tds.TypeIntN && len(b) > 0 {
			size, b = int(b[0]), b[1:]
		} else if c.Type.ID != tds.TypeInt4 {
			return "", nil, fmt.Errorf("column %s is not an int but %#x", c.Name, byte(c.Type.ID))
		}
		if len(b) < size {
			return "", nil, tds.ErrShort
		}
		if values[i] = "NULL"; size == 4 {
			values[i] = fmt.Sprint(int32(binary.LittleEndian.Uint32(b)))
		}
		b = b[size:]
	}
	return "(" + strings.Join(values, ",") + ")", b, nil
}
