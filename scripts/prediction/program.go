package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"sluice.internal/sluice.git/scripts/internal/loop"
	"sluice.internal/sluice.git/scripts/rig"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// abandonedWait is the wait at which a trial ends, because its limit has clearly failed.
const abandonedWait = 15 * time.Second

// A program behaves like FreeTDS with TDS 7.1 and autocommit off.
type program struct {
	number  int
	socket  net.Conn
	conn    *tdstest.Client
	script  []step
	longest time.Duration // the most that a call has taken beyond the server's time
}

func (p *program) connect(ctx context.Context, address, database string) (err error) {
	if p.socket, err = net.DialTimeout("tcp", address, time.Minute); err != nil {
		return err
	}
	p.conn = tdstest.NewClient(p.socket)
	config := tdstest.ClientConfig{Encryption: tds.EncryptNotSupported, Login: tds.Login7{
		Version: tds.V71, PacketSize: tds.DefaultPacketSize, OptionFlags2: tds.LoginODBC, AppName: "prediction",
		UserName: rig.User, Password: rig.Password, Database: database,
	}}
	if err := errors.Join(p.socket.SetDeadline(time.Now().Add(time.Minute)), p.conn.Connect(config)); err != nil {
		return err
	}
	if err := p.call("BEGIN TRANSACTION", 0); err != nil {
		return err
	}
	return p.perform(ctx, step{})
}

// work follows the script until the day ends. It returns os.ErrDeadlineExceeded if a call has waited for abandonedWait.
func (p *program) work(ctx context.Context, dawn time.Time) error {
	for _, st := range p.script {
		pause := max(st.pause, time.Until(dawn.Add(st.at)))
		if time.Since(dawn)+pause > dayLength || !loop.Sleep(ctx, pause) {
			return nil
		}
		if err := p.perform(ctx, st); err != nil {
			return err
		}
	}
	return nil
}

func (p *program) perform(ctx context.Context, st step) (err error) {
	switch st.kind {
	case query:
		err = p.call(fmt.Sprintf("WAITFOR DELAY '00:00:%06.3f' SELECT 1", st.length.Seconds()), st.length)
	case edit: // it does not write, because the emulator has only one writer at a time
		err = p.call("SELECT 1 SAVE TRANSACTION edit", 0)
		loop.Sleep(ctx, st.length)
	case pin:
		err = p.call(fmt.Sprintf("EXEC sp_getapplock @Resource = 'desk %d', @LockMode = 'Exclusive', @LockOwner = 'Session'", p.number), 0)
	}
	if err != nil || ctx.Err() != nil {
		return err
	}
	return p.call("IF @@TRANCOUNT > 0 COMMIT BEGIN TRANSACTION", 0)
}

func (p *program) call(text string, serverTime time.Duration) error {
	began := time.Now()
	if err := p.socket.SetDeadline(began.Add(serverTime + abandonedWait)); err != nil {
		return err
	}
	r, err := p.conn.Query(text)
	if err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		p.longest = max(p.longest, time.Since(began)-serverTime)
	}
	if err != nil {
		return err
	}
	return r.Err()
}

func (p *program) close() {
	if p.socket != nil {
		_ = p.socket.Close()
	}
}
