package backend

import (
	"encoding/binary"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"sluice.internal/sluice.git/tds/tdstest"
)

func browserResponse(text string) []byte {
	return append(binary.LittleEndian.AppendUint16([]byte{svrResp}, uint16(len(text))), text...)
}

func TestNamedInstanceIsFoundAgainAfterARestart(t *testing.T) {
	t.Parallel()
	browser, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var (
		port    atomic.Value
		serving sync.WaitGroup
	)
	defer serving.Wait()
	defer func() { _ = browser.Close() }()
	serving.Go(func() {
		for request := make([]byte, 64); ; {
			n, from, err := browser.ReadFrom(request)
			if err != nil {
				return
			}
			if string(request[:n]) == "\x04sales\x00" {
				_, _ = browser.WriteTo(browserResponse(fmt.Sprintf("ServerName;A;InstanceName;SALES;IsClustered;No;Version;16.0.1000.6;tcp;%s;;", port.Load())), from)
			}
		}
	})
	connecting := 0
	tg := &Target{Address: `127.0.0.1\sales`, BrowserPort: browser.LocalAddr().(*net.UDPAddr).Port, Servers: NewServers(nil), Connecting: func(p int) { connecting = p }}
	for range 2 {
		s := tdstest.NewServer(t, tdstest.Script{plain(), tdstest.LoginOK(), serveBatches()})
		_, p, _ := net.SplitHostPort(s.Addr())
		port.Store(p)
		c, err := Dial(t.Context(), tg, login(), Key{})
		if err != nil {
			t.Fatal(err)
		}
		if got := c.tcp.RemoteAddr().String(); got != s.Addr() || strconv.Itoa(connecting) != p {
			t.Errorf("connected to %s and reported port %d, want %s", got, connecting, s.Addr())
		}
		c.Close()
	}
}

func TestInstancePort(t *testing.T) {
	t.Parallel()
	for response, want := range map[string]string{
		string(browserResponse(`InstanceName;X;tcp;1;;InstanceName;HR;np;\\A\pipe;TCP;50123;;`)): "50123",
		string(browserResponse(`InstanceName;HR;np;\\A\pipe;;`)):                                 "not enabled",
		string(browserResponse("InstanceName;X;tcp;1;;")):                                        "does not list",
		string(browserResponse("InstanceName;HR;tcp;70000;;")):                                   "malformed",
		"\x05\xff\x00InstanceName;HR;tcp;1":                                                      "malformed",
		"\x05":                                                                                   "malformed",
	} {
		if port, err := instancePort([]byte(response), "hr"); !strings.Contains(fmt.Sprint(port, err), want) {
			t.Errorf("%q gives %q, %v; want %s", response, port, err, want)
		}
	}
}

func FuzzInstancePort(f *testing.F) {
	f.Add(browserResponse("ServerName;A;InstanceName;HR;tcp;50123;;"))
	f.Fuzz(func(t *testing.T, response []byte) {
		port, err := instancePort(response, "HR")
		if n, _ := strconv.Atoi(port); (err == nil) != (n >= 1 && n <= 65535) {
			t.Errorf("port %q, error %v", port, err)
		}
	})
}
