package mishap

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// A role is a program's part in a round.
type role struct {
	errand
	me, job int
	driver  driver
	mode    commitMode
	start   time.Duration // after the blocker has taken its locks
	timeout time.Duration // of the actions that it cancels
	aborts  bool          // it ends with a rollback
}

func (r role) host() string { return fmt.Sprint("job", r.job) }

func (r role) String() string {
	return fmt.Sprintf("job %d, which %s, with %s (autocommit %t)", r.job, r.name, r.driver.name, r.mode == automatic)
}

// A teller plays a role on one connection, and ignores errors.
type teller struct {
	role
	site   *site
	client *tdstest.Client

	value   string
	handle  int32
	answers []string // what must be the same on a direct connection
	refused bool     // the node has refused a write after a skipped request
	trace   []string
}

func (p *teller) open() {
	mode := p.mode
	p.mode = automatic
	p.act(p.setup)
	p.mode = mode
	p.control(p.driver.off)
	p.control(p.driver.begin)
	p.act(p.opening)
}

func (p *teller) finish(aborts bool) {
	if aborts {
		p.control(p.driver.rollback)
	} else {
		p.control(p.driver.commit)
	}
}

func (p *teller) control(q request) {
	if p.mode == manual && q.send != nil {
		_, err := p.perform(patience, q)
		p.record(fmt.Sprint(err))
	}
}

func (p *teller) act(actions []action) {
	for _, a := range actions {
		text := strings.NewReplacer("{me}", strconv.Itoa(p.me), "{job}", strconv.Itoa(p.job), "{value}", p.value).Replace(a.text)
		q, timeout := a.request(text, p.handle), patience
		if a.cancels {
			timeout = p.timeout
		}
		r, err := p.perform(timeout, q)
		for began := time.Now(); a.repeats && errors.Is(err, errTimeout) && time.Since(began) < patience; {
			r, err = p.perform(timeout, q)
		}
		if errors.Is(err, errTimeout) || endsConnection(err) {
			p.record(err.Error())
		} else {
			p.record(p.read(a, r))
		}
	}
}

func (p *teller) perform(timeout time.Duration, q request) (r tdstest.Response, err error) {
	err = p.driver.perform(q, p.client.Transaction != 0, p.mode == automatic, func(next request) (err error) {
		p.note("%.150s", next.text)
		r, err = exchangeWithin(timeout, p.client, next)
		p.refused = p.refused || errorNumber(err) == incompleteTransaction
		return err
	})
	return r, err
}

var shownValue = regexp.MustCompile(`<<([ -~]*?)>>`)

// read describes a response without what differs between connections, and keeps its handle and private value.
func (p *teller) read(a action, r tdstest.Response) string {
	var parts []string
	for _, match := range shownValue.FindAllSubmatch(r.Message.Payload, -1) {
		value := strings.TrimLeft(string(match[1]), "x")
		if a.private {
			p.value, value = value, "private"
		}
		parts = append(parts, strconv.Quote(value))
	}
	outputs := 0
	for _, t := range r.Tokens {
		switch t.Kind {
		case tds.TokenDone, tds.TokenDoneProc, tds.TokenDoneInProc:
			d, _ := tds.DecodeDone(t.Kind, t.Body, p.driver.version)
			parts = append(parts, fmt.Sprintf("%x %x/%x/%d", t.Kind, uint16(d.Status), d.CurCmd, d.Count))
		case tds.TokenError, tds.TokenInfo:
			e, _ := tds.DecodeServerError(t.Body, p.driver.version)
			parts = append(parts, e.Text)
		case tds.TokenEnvChange:
			if !a.repeats { // an earlier attempt may have begun the transaction
				parts = append(parts, fmt.Sprint("change ", t.Body[0]))
			}
		case tds.TokenReturnValue:
			v, _ := tds.DecodeReturnValue(t.Body, p.driver.version, false)
			n, _ := v.Int()
			if outputs++; outputs == 1 {
				p.handle, n = n, 0
			}
			parts = append(parts, fmt.Sprint("output ", n))
		case tds.TokenReturnStatus:
			parts = append(parts, fmt.Sprint("status ", t.Body))
		default:
			parts = append(parts, fmt.Sprintf("%x", t.Kind))
		}
	}
	return strings.Join(parts, ", ")
}

func (p *teller) record(answer string) {
	answer = fmt.Sprintf("%s; descriptor %t", answer, p.client.Transaction != 0)
	p.note("    %s", answer)
	p.answers = append(p.answers, answer)
}

func (p *teller) note(format string, args ...any) {
	p.trace = append(p.trace, fmt.Sprintf("%8.3f ", time.Since(p.site.beganAt).Seconds())+fmt.Sprintf(format, args...))
}
