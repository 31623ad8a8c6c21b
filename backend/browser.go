package backend

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"time"
)

// SQL Server Browser reports the TCP port of a named instance (MC-SQLR). The port can change at
// every restart of the instance, so it is looked up for every connection and never cached.

const (
	browserPort = 1434
	// The service does not reply for an instance that it does not know, and datagrams can be
	// lost. MC-SQLR 3.2.2 recommends waiting one second.
	browserTimeout  = time.Second
	browserAttempts = 2

	clntUcastInst = 0x04 // MC-SQLR 2.2.3
	svrResp       = 0x05 // MC-SQLR 2.2.5
	// maxBrowserResponse is the header and the 1,024 bytes that describe one instance.
	maxBrowserResponse = 3 + 1024
)

var errBrowserResponse = errors.New("malformed response")

// browseInstancePort asks the SQL Server Browser at ip for the TCP port of an instance. A port of 0 stands
// for the service's standard one.
func browseInstancePort(ctx context.Context, ip string, port int, instance string) (string, error) {
	address := net.JoinHostPort(ip, strconv.Itoa(cmp.Or(port, browserPort)))
	found, err := queryBrowser(ctx, address, instance)
	if err != nil {
		return "", fmt.Errorf("SQL Server Browser (UDP %s), instance %s: %w", address, instance, err)
	}
	return found, nil
}

func queryBrowser(ctx context.Context, address, instance string) (port string, err error) {
	c, err := new(net.Dialer).DialContext(ctx, "udp", address)
	if err != nil {
		return "", err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	request := append(append([]byte{clntUcastInst}, instance...), 0)
	response := make([]byte, maxBrowserResponse)
	for range browserAttempts {
		if _, err := c.Write(request); err != nil {
			return "", err
		}
		_ = c.SetReadDeadline(time.Now().Add(browserTimeout))
		n, err := c.Read(response)
		if err == nil {
			return instancePort(response[:n], instance)
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return "", err
		}
	}
	return "", errors.New("no response; check the instance name and the firewall, or configure the port")
}

// instancePort reads the TCP port of an instance from an SVR_RESP, whose text has the form
// "ServerName;A;InstanceName;B;...;tcp;50123;;" for each instance.
func instancePort(response []byte, instance string) (string, error) {
	if len(response) < 3 || response[0] != svrResp || int(binary.LittleEndian.Uint16(response[1:])) > len(response)-3 {
		return "", errBrowserResponse
	}
	for record := range strings.SplitSeq(string(response[3:]), ";;") {
		fields, values := strings.Split(record, ";"), map[string]string{}
		for i := 0; i+1 < len(fields); i += 2 {
			values[strings.ToLower(fields[i])] = fields[i+1]
		}
		if !strings.EqualFold(values["instancename"], instance) {
			continue
		}
		port, enabled := values["tcp"]
		if !enabled {
			return "", errors.New("TCP/IP is not enabled for the instance")
		}
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
			return "", errBrowserResponse
		}
		return port, nil
	}
	return "", errors.New("the response does not list the instance")
}
