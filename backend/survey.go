package backend

import (
	"context"
	"errors"
	"strconv"
	"strings"

	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// A Surveyor decides whether a connection that has just been reset may serve another client. It may call
// ask with the Stamp of its last Survey of the connection's database, or with "".
type Surveyor func(ctx context.Context, ask func(stamp string) (Survey, error)) (reusable bool)

// Survey lists the stored code of a database that may read a session's process ID or the list of sessions.
type Survey struct {
	// Stamp changes with the database's objects. If it is the one that was passed, the other fields are not set.
	Stamp       string
	Definitions []string
	// Uncalled has the names of some procedures that no other code mentions, by their definition.
	Uncalled   map[string]string
	Incomplete bool // some code is encrypted or hidden from the login, or too much code matches
}

// ErrNoSurvey means that the server's response to a survey had neither an error nor a result.
var ErrNoSurvey = errors.New("backend: the survey of stored code returned no result")

const (
	maxSurveyed       = 64 // definitions
	maxUncalled       = 8  // procedures, each of which costs a search of all definitions
	maxSurveyResponse = 8 << 20
)

// surveyQuery returns a batch whose rows are "s" and the stamp, "h" for hidden code, "d" and a definition, and
// "p" and an element of Survey.Uncalled. It reads the definitions only if the stamp differs from the given one.
func surveyQuery(stamp string) string {
	const binary = " COLLATE Latin1_General_BIN2"
	var texts, matches []string
	for _, view := range []string{"sql_modules", "default_constraints", "check_constraints", "computed_columns"} {
		texts = append(texts, "SELECT definition"+binary+" AS body FROM sys."+view+" WITH (NOLOCK)")
	}
	texts = append(texts, "SELECT base_object_name"+binary+" FROM sys.synonyms WITH (NOLOCK)")
	for _, word := range []string{"host_id", "sysprocesses", "dm_exec_sessions", "dm_exec_connections", "sp_who"} {
		matches = append(matches, "CHARINDEX(N'"+word+"', LOWER(body)) > 0")
	}
	code, matching := "("+strings.Join(texts, " UNION ALL ")+") code", " WHERE "+strings.Join(matches, " OR ")
	procedures := "(SELECT o.name" + binary + " AS name, m.definition" + binary + " AS body FROM sys.sql_modules m WITH (NOLOCK)" +
		" JOIN sys.objects o WITH (NOLOCK) ON o.object_id = m.object_id WHERE o.type = 'P') procedures"
	return "SET TEXTSIZE 2147483647 SET LOCK_TIMEOUT 100 DECLARE @visible int, @stamp nvarchar(100)" +
		" SET @visible = ISNULL(HAS_PERMS_BY_NAME(QUOTENAME(DB_NAME()), 'DATABASE', 'VIEW DEFINITION'), 0)" +
		" SELECT @stamp = CAST(@visible AS nvarchar(1)) + N' ' + CAST(COUNT(*) AS nvarchar(12)) + N' ' +" +
		" ISNULL(CONVERT(nvarchar(30), MAX(modify_date), 126), N'') FROM sys.objects WITH (NOLOCK)" +
		" SELECT N's' + @stamp" +
		" IF @stamp <> " + sqlquote.Unicode(stamp) + " BEGIN" +
		" IF @visible = 0 OR EXISTS (SELECT 1 FROM sys.sql_modules WITH (NOLOCK) WHERE definition IS NULL) SELECT N'h'" +
		" SELECT TOP " + strconv.Itoa(maxSurveyed) + " N'd' + body FROM " + code + matching +
		" SELECT N'p' + p.name + NCHAR(1) + p.body FROM (SELECT TOP " + strconv.Itoa(maxUncalled) + " name, body FROM " + procedures + matching + ") p" +
		" WHERE NOT EXISTS (SELECT 1 FROM " + code + " WHERE code.body <> p.body AND CHARINDEX(LOWER(p.name), LOWER(code.body)) > 0) END"
}

// survey leaves options changed, so the connection must be reset afterwards.
func (c *Conn) survey(stamp string) (s Survey, err error) {
	batch := tds.SQLBatch{Text: surveyQuery(stamp)}.Append(nil, c.Version)
	payload, err := c.exchange(maxSurveyResponse, roundtrip.CodeSurvey, tds.PacketSQLBatch, 0, batch)
	if err != nil {
		return s, err
	}
	r, err := c.parseProbeReply(payload)
	switch {
	case err != nil:
		return s, err
	case r.firstError != nil:
		return s, r.firstError
	}
	s.Uncalled = map[string]string{}
	for _, row := range r.rows {
		if text, ok := strings.CutPrefix(row, "d"); ok {
			s.Definitions = append(s.Definitions, text)
		} else if text, ok := strings.CutPrefix(row, "s"); ok {
			s.Stamp = strings.Clone(text)
		} else if text, ok := strings.CutPrefix(row, "p"); ok {
			name, definition, _ := strings.Cut(text, "\x01")
			s.Uncalled[definition] = strings.Clone(name)
		}
		s.Incomplete = s.Incomplete || row == "h" || len(s.Definitions) == maxSurveyed
	}
	if s.Stamp == "" {
		return s, ErrNoSurvey
	}
	return s, nil
}

// consultSurveyor runs the connection's Surveyor once, on a clean connection, and leaves it clean.
func (c *Conn) consultSurveyor(ctx context.Context) error {
	surveyor, asked := c.Surveyor, false
	c.Surveyor = nil
	var failure error
	reusable := surveyor(ctx, func(stamp string) (s Survey, err error) {
		s, failure = c.survey(stamp)
		asked = true
		return s, failure
	})
	_, refused := errors.AsType[*tds.ServerError](failure)
	switch {
	case failure != nil && !refused && !errors.Is(failure, ErrNoSurvey):
		return failure
	case !reusable:
		return ErrKept
	case asked:
		c.Session.Transaction = c.probeTransaction // the login's options may have begun one
		return c.clean()
	}
	return nil
}

func (c *Conn) trySurvey(ctx context.Context) (string, error) {
	defer context.AfterFunc(ctx, c.Abort)()
	s, err := c.survey("")
	if s.Incomplete {
		return "the login cannot read all code, so session pooling reuses its connections only within a process", err
	}
	return "", err
}
