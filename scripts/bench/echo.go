package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"flag"
	"fmt"
	"net"
	"os"
	"strconv"
	"sync"
	"time"

	"sluice.internal/sluice.git/internal/netio/accept"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/testcert"
)

// echoServer sends canned TDS responses, so that a measurement shows only the proxy's cost. Every
// login succeeds.
type echoServer struct {
	listener  net.Listener
	delay     time.Duration // added to each login
	handshake tds.ServerHandshake

	mu    sync.Mutex
	conns map[net.Conn]struct{} // nil once closed
	wait  sync.WaitGroup
}

// startEcho serves on address until it is closed.
func startEcho(address string, delay time.Duration) (*echoServer, error) {
	cert, err := testcert.New()
	if err != nil {
		return nil, err
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, err
	}
	s := &echoServer{
		listener: l, delay: delay, conns: map[net.Conn]struct{}{},
		handshake: tds.ServerHandshake{
			Product: tds.ProductVersion{Major: 16}, Offer: tds.OfferFull, Budget: handshakeBudget,
			TLS: tds.NewServerTLS(&tls.Config{Certificates: []tls.Certificate{cert}}),
		},
	}
	s.wait.Go(s.accept)
	return s, nil
}

func (s *echoServer) accept() {
	for {
		c, ok := accept.Next(context.Background(), s.listener, nil)
		if !ok {
			return
		}
		s.mu.Lock()
		if s.conns == nil {
			s.mu.Unlock()
			c.Close()
			return
		}
		s.conns[c] = struct{}{}
		s.mu.Unlock()
		s.wait.Go(func() {
			// Ignore errors from clients that disconnect.
			_ = s.serve(c)
			c.Close()
			s.mu.Lock()
			delete(s.conns, c)
			s.mu.Unlock()
		})
	}
}

// close ends the server and waits for its goroutines.
func (s *echoServer) close() {
	s.listener.Close()
	s.mu.Lock()
	for c := range s.conns {
		c.Close()
	}
	s.conns = nil
	s.mu.Unlock()
	s.wait.Wait()
}

func (s *echoServer) serve(c net.Conn) error {
	c, database, err := s.greet(c)
	if err != nil {
		return err
	}
	r := tds.NewPacketReader(c, packetSize)
	var response []byte
	handles := echoHandles{database: database}
	one := tds.AppendMessage(nil, tds.PacketReply, 0, 51, packetSize, appendOne(nil, tds.Done{}))
	instruction := echoInstruction{}
	for first := true; ; {
		h, p, err := r.Next()
		if err != nil {
			return err
		}
		if first && bytes.Equal(p, selectOne) { // fast path for the most common request
			if _, err := c.Write(one); err != nil {
				return err
			}
			continue
		}
		if first {
			response, instruction = response[:0], echoInstruction{}
			if h.Status&tds.StatusReset != 0 {
				response, handles = tds.EnvChange{Type: tds.EnvResetConnection}.Append(response), echoHandles{database: database}
			}
			if response, instruction, err = handles.appendResponse(response, h.Type, p[tds.HeaderSize:]); err != nil {
				return err
			}
		}
		if first = h.EOM(); !first {
			continue
		}
		if instruction.serviceTime > 0 {
			time.Sleep(instruction.serviceTime)
		}
		if instruction.rows > 0 {
			err = instruction.writeRows(packetRecords{c})
		} else {
			_, err = c.Write(tds.AppendMessage(nil, tds.PacketReply, 0, 51, packetSize, response))
		}
		if err != nil {
			return err
		}
	}
}

// greet completes a client's handshake and login.
func (s *echoServer) greet(c net.Conn) (_ net.Conn, database string, err error) {
	client, err := s.handshake.Greet(c)
	if err != nil {
		return nil, "", err
	}
	l, err := tds.ReadLogin7(client.Login, nil, tds.MaxLogin7)
	if err != nil {
		return nil, "", err
	}
	time.Sleep(s.delay)
	_, err = client.Conn.Write(loginResponse(l))
	return client.Conn, l.Database, err
}

func loginResponse(l tds.Login7) []byte {
	b := tds.EnvChange{Type: tds.EnvDatabase, New: l.Database, Old: "master"}.Append(nil)
	b = tds.EnvChange{Type: tds.EnvLanguage, New: "us_english"}.Append(b)
	b = tds.LoginAck{Interface: 1, Version: protocol, ProgName: "Microsoft SQL Server", ProgVersion: [4]byte{16}}.Append(b)
	size := strconv.Itoa(packetSize)
	b = tds.EnvChange{Type: tds.EnvPacketSize, New: size, Old: size}.Append(b)
	if _, asked := l.Feature(tds.FeatureSessionRecovery); asked { // acknowledge it, like SQL Server 2014 and later
		b = tds.FeatureExtAck{Features: []tds.Feature{{ID: tds.FeatureSessionRecovery}}}.Append(b)
	}
	return tds.AppendMessage(nil, tds.PacketReply, 0, 51, packetSize, tds.Done{}.Append(b, protocol))
}

// runEcho is the command "echo": the echo server in a process of its own.
func runEcho(ctx context.Context, args []string) error {
	fs := flag.NewFlagSet("echo", flag.ContinueOnError)
	listen := fs.String("listen", "127.0.0.1:0", "host:port to listen on")
	delay := fs.Duration("login-delay", 0, "what a login costs")
	if err := fs.Parse(args); err != nil {
		return ignoreHelp(err)
	}
	s, err := startEcho(*listen, *delay)
	if err != nil {
		return err
	}
	fmt.Fprintf(os.Stdout, "READY %s\n", s.listener.Addr())
	<-ctx.Done()
	s.close()
	return nil
}
