package backend

import (
	"errors"
	"testing"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// refuse is a connection that refuses its login with the given errors.
func refuse(numbers ...int32) tdstest.Script {
	var b []byte
	for _, number := range numbers {
		b = (&tds.ServerError{Number: number, Class: 14}).Append(b, tds.V74)
	}
	return tdstest.Script{plain(), tdstest.Send(tds.Done{Status: tds.DoneError}.Append(b, tds.V74))}
}

// accept is a connection that accepts its login, and answers all batches alike.
func accept(answer tdstest.Answer) tdstest.Script {
	return tdstest.Script{plain(), tdstest.LoginOK(), tdstest.Serve(map[tds.PacketType]tdstest.Answer{tds.PacketSQLBatch: answer})}
}

// report is a connection to master that answers databaseStateQuery.
func report(state databaseState) tdstest.Script {
	return accept(func(c *tdstest.ServerConn, _ tds.Message) []byte {
		// One unnamed nvarchar(20) column, and one row (MS-TDS 2.2.7.4).
		b := []byte{byte(tds.TokenColMetadata), 1, 0, 0, 0, 0, 0, 0, 0, byte(tds.TypeNVarChar), 40, 0, 9, 4, 0xD0, 0, 0x34, 0}
		b = append(b, byte(tds.TokenRow), byte(2*len(state)), 0)
		return tds.Done{}.Append(tds.AppendUTF16(b, string(state)), c.Version)
	})
}

func TestRefusedLoginAsksMaster(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		connections []tdstest.Script
		number      int32 // 0 if the login succeeds
		waits       bool
	}{
		"recovering":        {[]tdstest.Script{refuse(4060), report(stateRecovering)}, 4060, true},
		"default database":  {[]tdstest.Script{refuse(4064), report(stateRecovering)}, 4064, true},
		"just recovered":    {[]tdstest.Script{refuse(4060), report(stateOnline), accept(tdstest.DoneAnswer)}, 0, false},
		"no access":         {[]tdstest.Script{refuse(4060), report(stateOnline), refuse(4060)}, 4060, false},
		"dropped":           {[]tdstest.Script{refuse(4060), report(stateOther)}, 4060, false},
		"wrong password":    {[]tdstest.Script{refuse(18456)}, 18456, false},
		"master is denied":  {[]tdstest.Script{refuse(4060), refuse(18456)}, 4060, false},
		"master is busy":    {[]tdstest.Script{refuse(4060), refuse(17809)}, 4060, true},
		"no response":       {[]tdstest.Script{refuse(4060), {plain(), tdstest.LoginOK(), tdstest.Hangup}}, 4060, true},
		"unsupported query": {[]tdstest.Script{refuse(4060), accept(tdstest.ErrorAnswer(tds.ServerError{Number: 208, Class: 16}))}, 4060, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tg := target(tdstest.NewServer(t, tc.connections...))
			tg.DetectRecovery = true
			c, err := Dial(t.Context(), tg, login(), Key{})
			if err == nil {
				c.Close()
			}
			if (err != nil || tc.number != 0) && !refusedWith(err, tc.number) || errors.Is(err, ErrRecovering) != tc.waits {
				t.Errorf("got %v", err)
			}
		})
	}
}
