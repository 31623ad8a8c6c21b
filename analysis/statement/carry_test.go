package statement

import (
	"encoding/hex"
	"errors"
	"strings"
	"testing"
)

// carriedTexts set every kind of setting.
var carriedTexts = []string{
	"",
	"USE app2",
	"SET LANGUAGE Deutsch; SET DATEFIRST 3; SET DATEFORMAT ydm",
	"SET ANSI_NULLS, QUOTED_IDENTIFIER OFF; SET NOCOUNT, XACT_ABORT ON; SET IMPLICIT_TRANSACTIONS ON",
	"SET TRANSACTION ISOLATION LEVEL SNAPSHOT; SET LOCK_TIMEOUT 0; SET TEXTSIZE 77; SET ROWCOUNT 5; SET DEADLOCK_PRIORITY LOW; SET QUERY_GOVERNOR_COST_LIMIT 0",
	"SET LOCK_TIMEOUT -1; SET CONTEXT_INFO 0xAB01; EXEC sp_set_session_context N'tenant', N'it''s 7'; EXEC sp_set_session_context N'Ω', 8",
	"SET SHOWPLAN_ALL OFF",
}

func TestCarriedSettingsComeBack(t *testing.T) {
	for _, text := range carriedTexts {
		want := batch(text).Settings
		b, err := want.AppendCarried([]byte("before"))
		if err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		got, err := ParseCarried(b[len("before"):])
		if err != nil || got.Relative(Settings{}) != want.Relative(Settings{}) {
			t.Errorf("%s: %+v became %+v, %v", text, want, got, err)
		}
		for n := range b[len("before"):] {
			if _, err := ParseCarried(b[len("before") : len("before")+n]); !errors.Is(err, errNotCarried) {
				t.Errorf("%s: %d bytes were taken for the whole: %v", text, n, err)
			}
		}
	}
	for _, text := range []string{"SET FORCEPLAN ON", "SET ROWCOUNT @n", "SET CONTEXT_INFO @c"} {
		s := batch(text).Settings
		if _, err := s.AppendCarried(nil); !errors.Is(err, errNotCarried) {
			t.Errorf("%s is carried, %v", text, err)
		}
	}
}

// Every release must read the settings that earlier releases have serialized.
func TestCarriedFormStays(t *testing.T) {
	for text, written := range map[string]string{
		"USE app2; SET LANGUAGE Deutsch; SET DATEFIRST 3; SET DATEFORMAT ydm; SET TRANSACTION ISOLATION LEVEL SERIALIZABLE":                                           "010000000000040304000000000000000000000000000000000004006170703207004465757473636800000000",
		"SET LOCK_TIMEOUT 5; SET TEXTSIZE 6; SET ROWCOUNT 7; SET QUERY_GOVERNOR_COST_LIMIT 8; SET DEADLOCK_PRIORITY -9":                                               "010000000003000000f7050000000600000007000000080000000000000000000000",
		"SET CONTEXT_INFO 0xAB; EXEC sp_set_session_context N'k', N'v'; EXEC sp_set_session_context N'l', 2":                                                          "0100000000000000000000000000000000000000000000000000000000000400307841420a006b004e277627016c0032",
		"SET ANSI_NULLS, ANSI_WARNINGS, ARITHIGNORE, NUMERIC_ROUNDABORT, CURSOR_CLOSE_ON_COMMIT, NOCOUNT, IMPLICIT_TRANSACTIONS ON; SET ANSI_PADDING, XACT_ABORT OFF": "01573955290000000000000000000000000000000000000000000000000000000000",
	} {
		want := batch(text).Settings
		b, err := hex.DecodeString(written)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := ParseCarried(b); err != nil || got != want {
			now, _ := want.AppendCarried(nil)
			t.Errorf("%s: %+v, %v; written now as %x", text, got, err, now)
		}
	}
}

func TestUnsoundSettingsAreRefused(t *testing.T) {
	for name, spoil := range map[string]func(*Settings){
		"context that is not a literal": func(s *Settings) { s.contextInfo = "0x00; DROP TABLE t" },
		"context without a prefix":      func(s *Settings) { s.contextInfo = "AB" },
		"isolation level":               func(s *Settings) { s.isolation = 9 },
		"date format":                   func(s *Settings) { s.dateFormat = 7 },
		"first day":                     func(s *Settings) { s.dateFirst = 8 },
		"priority":                      func(s *Settings) { s.deadlock = 11 },
		"a flag on that is not stated":  func(s *Settings) { s.on = 1 << NoCount },
		"keys without an end":           func(s *Settings) { s.keys = "tenant" },
		"keys out of order":             func(s *Settings) { s.keys = "b" + keyEnd + "1" + valueEnd + "a" + keyEnd + "1" },
		"a key twice":                   func(s *Settings) { s.keys = "a" + keyEnd + "1" + valueEnd + "a" + keyEnd + "2" },
		"a long database":               func(s *Settings) { s.database = strings.Repeat("d", maxSerializedText+1) },
	} {
		s := Settings{}
		spoil(&s)
		b, err := s.AppendCarried(nil)
		if err == nil {
			_, err = ParseCarried(b)
		}
		if !errors.Is(err, errNotCarried) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func FuzzParseCarried(f *testing.F) {
	for _, text := range carriedTexts {
		s := batch(text).Settings
		if b, err := s.AppendCarried(nil); err == nil {
			f.Add(b)
		}
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := ParseCarried(b)
		if err != nil {
			return
		}
		again, err := s.AppendCarried(nil)
		if err != nil || string(again) != string(b) {
			t.Fatalf("% x became % x, %v", b, again, err)
		}
		Replay(Settings{}, s, Settings{})
	})
}
