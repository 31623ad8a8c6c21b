package rig

import (
	"encoding/binary"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
)

// Browser emulates SQL Server Browser for one named instance (MC-SQLR).
type Browser struct {
	udp      *responder
	instance string
	port     atomic.Int32
}

// Message types of MC-SQLR 2.2.
const (
	browseAll      = 0x03 // CLNT_UCAST_EX
	browseInstance = 0x04 // CLNT_UCAST_INST
	browseResponse = 0x05 // SVR_RESP
)

// StartBrowser listens on UDP port 1434 of host.
func StartBrowser(host, instance string, port int) (*Browser, error) {
	b := &Browser{instance: instance}
	b.SetPort(port)
	var err error
	if b.udp, err = startResponder(net.JoinHostPort(host, "1434"), b.respond); err != nil {
		return nil, err
	}
	return b, nil
}

// SetPort changes the TCP port that is reported for the instance.
func (b *Browser) SetPort(port int) { b.port.Store(int32(port)) }

// Close stops the service.
func (b *Browser) Close() error { return b.udp.close() }

func (b *Browser) respond(request []byte) []byte {
	if len(request) == 0 {
		return nil
	}
	name := strings.TrimRight(string(request[1:]), "\x00")
	if request[0] != browseAll && (request[0] != browseInstance || !strings.EqualFold(name, b.instance)) {
		return nil
	}
	text := fmt.Sprintf("ServerName;RIG;InstanceName;%s;IsClustered;No;Version;16.0.1000.6;tcp;%d;;", b.instance, b.port.Load())
	return append(binary.LittleEndian.AppendUint16([]byte{browseResponse}, uint16(len(text))), text...)
}
