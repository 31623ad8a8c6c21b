package kerberostest

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/oiweiwei/gokrb5.fork/v9/crypto"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/errorcode"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/keyusage"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/msgtype"
	"github.com/oiweiwei/gokrb5.fork/v9/messages"
	"github.com/oiweiwei/gokrb5.fork/v9/types"
)

// Faults are the ways in which the KDC can misbehave.
type Faults struct {
	Down  bool                         // the KDC closes connections without a reply
	Clock time.Duration                // offset of the KDC's clock
	Reply func(*messages.KDCRepFields) // alters a reply to a TGS-REQ before its encryption
}

// SetFaults replaces the KDC's faults.
func (r *Realm) SetFaults(f Faults) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.faults = f
}

// Requests returns the number of requests that the KDC has answered.
func (r *Realm) Requests() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.requests
}

// Serve runs the KDC on a listener until the test ends, and returns its address.
func (r *Realm) Serve(l net.Listener) string {
	var serving sync.WaitGroup
	serving.Go(func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			serving.Go(func() { r.serve(c) })
		}
	})
	r.tb.Cleanup(func() {
		_ = l.Close()
		serving.Wait()
	})
	return l.Addr().String()
}

// DialContext connects to the KDC in memory. A host whose name begins with "silent" never answers.
func (r *Realm) DialContext(ctx context.Context, _, address string) (net.Conn, error) {
	if strings.HasPrefix(address, "silent") {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	client, server := net.Pipe()
	go r.serve(server) // ends when the caller closes the connection
	return client, nil
}

// LookupSRV lists a silent KDC and then a working one, without DNS.
func (r *Realm) LookupSRV(_ context.Context, service, proto, name string) (string, []*net.SRV, error) {
	if service != "kerberos" || proto != "tcp" || name != Name+"." {
		return "", nil, errors.New("no such host")
	}
	return "", []*net.SRV{{Target: "silent.", Port: 88}, {Target: "dc.", Port: 88}}, nil
}

func (r *Realm) serve(c net.Conn) {
	defer func() { _ = c.Close() }()
	var size uint32
	if binary.Read(c, binary.BigEndian, &size) != nil {
		return
	}
	request, err := io.ReadAll(io.LimitReader(c, int64(size)))
	if err != nil {
		return
	}
	if reply := r.answer(request); reply != nil {
		_, _ = c.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(reply))), reply...))
	}
}

func (r *Realm) answer(request []byte) []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.faults.Down {
		return nil
	}
	r.requests++
	var as messages.ASReq
	var tgs messages.TGSReq
	var reply []byte
	code := errorcode.KRB_ERR_GENERIC
	switch {
	case r.faults.Clock.Abs() > 5*time.Minute:
		code = errorcode.KRB_AP_ERR_SKEW
	case as.Unmarshal(request) == nil:
		reply, code = r.logIn(&as)
	case tgs.Unmarshal(request) == nil:
		reply, code = r.grant(&tgs)
	}
	if reply != nil {
		return reply
	}
	e := messages.NewKRBError(principal("krbtgt"), Name, code, "")
	e.STime = e.STime.Add(r.faults.Clock)
	return must(e.Marshal())
}

func (r *Realm) logIn(req *messages.ASReq) ([]byte, int32) {
	user := r.find(req.ReqBody.CName.PrincipalNameString())
	var stamp types.EncryptedData
	switch {
	case user == nil:
		return nil, errorcode.KDC_ERR_C_PRINCIPAL_UNKNOWN
	case user.Disabled:
		return nil, errorcode.KDC_ERR_CLIENT_REVOKED
	case len(req.PAData) == 0 || stamp.Unmarshal(req.PAData[0].PADataValue) != nil:
		return nil, errorcode.KDC_ERR_PREAUTH_REQUIRED
	}
	if _, err := crypto.DecryptEncPart(stamp, user.key, keyusage.AS_REQ_PA_ENC_TIMESTAMP); err != nil {
		return nil, errorcode.KDC_ERR_PREAUTH_FAILED
	}
	rep := messages.ASRep{KDCRepFields: issue(msgtype.KRB_AS_REP, &req.ReqBody, user, r.find("krbtgt/"+Name))}
	rep.EncPart = must(crypto.GetEncryptedData(must(rep.DecryptedEncPart.Marshal()), user.key, keyusage.AS_REP_ENCPART, user.version))
	return must(rep.Marshal()), 0
}

func (r *Realm) grant(req *messages.TGSReq) ([]byte, int32) {
	var ap messages.APReq
	if len(req.PAData) == 0 || ap.Unmarshal(req.PAData[0].PADataValue) != nil || ap.Ticket.Decrypt(r.find("krbtgt/"+Name).key) != nil ||
		ap.DecryptAuthenticator(ap.Ticket.DecryptedEncPart.Key) != nil {
		return nil, errorcode.KRB_AP_ERR_BAD_INTEGRITY
	}
	tgt, spn := ap.Ticket.DecryptedEncPart, req.ReqBody.SName.PrincipalNameString()
	user, service := r.find(tgt.CName.PrincipalNameString()), r.find(spn)
	if service == nil || len(service.SPNs) == 0 {
		return nil, errorcode.KDC_ERR_S_PRINCIPAL_UNKNOWN
	}
	if user.Disabled {
		return nil, errorcode.KDC_ERR_CLIENT_REVOKED
	}
	if req.ReqBody.KDCOptions.At(14) == 1 {
		evidence := &req.ReqBody.AdditionalTickets[0]
		if len(evidence.DecryptedEncPart.Key.KeyValue) > 0 {
			r.tb.Error("the request reveals the session key of the evidence")
		}
		if evidence.Decrypt(user.key) != nil || evidence.DecryptedEncPart.Flags.At(1) == 0 || !slices.Contains(user.DelegatesTo, spn) {
			return nil, errorcode.KDC_ERR_BADOPTION
		}
		user = r.find(evidence.DecryptedEncPart.CName.PrincipalNameString())
	}
	if user.Disabled {
		return nil, errorcode.KDC_ERR_POLICY // Samba gives no reason, and uses the same error for missing delegation
	}
	rep := messages.TGSRep{KDCRepFields: issue(msgtype.KRB_TGS_REP, &req.ReqBody, user, service)}
	if r.faults.Reply != nil {
		r.faults.Reply(&rep.KDCRepFields)
	}
	rep.EncPart = must(crypto.GetEncryptedData(must(rep.DecryptedEncPart.Marshal()), tgt.Key, keyusage.TGS_REP_ENCPART_SESSION_KEY, 0))
	return must(rep.Marshal()), 0
}

func issue(kind int, req *messages.KDCReqBody, user, service *Account) messages.KDCRepFields {
	part := newTicket(user, service, time.Now())
	return messages.KDCRepFields{
		PVNO: 5, MsgType: kind, CRealm: Name, CName: part.CName, Ticket: seal(part, req.SName.PrincipalNameString(), service),
		DecryptedEncPart: messages.EncKDCRepPart{
			Key: part.Key, Nonce: req.Nonce, Flags: part.Flags, AuthTime: part.AuthTime, EndTime: part.EndTime, SRealm: Name, SName: req.SName,
		},
	}
}
