package telemetry

import (
	"slices"
	"strconv"
	"strings"
	"sync"
)

// combiningRule is how the values of a series from two processes are merged. After an upgrade, the serving process's
// metrics include those of the previous processes.
type combiningRule int

const (
	keepOwn combiningRule = iota
	sumCounters
	sumGauges
	maxGauges
)

type sample struct {
	series string // the name with the labels
	value  float64
	rule   combiningRule
}

func parseSamples(text string) (all []sample) {
	known := familiesByName()
	for line := range strings.Lines(text) {
		at := strings.LastIndexByte(line, ' ')
		if value, err := strconv.ParseFloat(strings.TrimSpace(line[at+1:]), 64); at > 0 && err == nil {
			all = append(all, sample{line[:at], value, known[familyOf(known, sampleName([]byte(line)))].rule})
		}
	}
	return all
}

func formatSamples(all []sample) (text []byte) {
	for _, s := range all {
		text = append(append(text, s.series...), ' ')
		text = append(strconv.AppendFloat(text, s.value, 'f', -1, 64), '\n')
	}
	return text
}

// SinceNow returns a function that returns this process's samples, which a newer process merges with Include. Their
// counters and histograms count from the call of SinceNow, because the newer process's also start at zero.
func (m *Metrics) SinceNow() func() string {
	read := func() []sample {
		var b strings.Builder
		m.set.WritePrometheus(&b)
		return parseSamples(b.String())
	}
	before := map[string]float64{}
	for _, s := range read() {
		if s.rule == sumCounters {
			before[s.series] = s.value
		}
	}
	return func() string {
		all := read()
		for i, s := range all {
			all[i].value = max(s.value-before[s.series], 0)
		}
		return string(formatSamples(all))
	}
}

// Include makes Write include the samples of a previous process. Call it before the first Write.
func (m *Metrics) Include(fetch func() (string, error)) {
	m.previous = append(m.previous, &previousSamples{fetch: fetch})
}

// previousSamples holds the latest samples of a previous process.
type previousSamples struct {
	fetch func() (string, error)

	mu     sync.Mutex
	latest []sample
}

// addTo merges the previous process's samples into own. The counters of a process that has ended stay included,
// because Prometheus would treat a decrease as a restart.
func (p *previousSamples) addTo(own []byte) []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	if text, err := p.fetch(); err == nil {
		p.latest = parseSamples(text)
	} else {
		p.latest = slices.DeleteFunc(p.latest, func(s sample) bool { return s.rule != sumCounters })
	}
	if len(p.latest) == 0 {
		return own
	}
	return formatSamples(combineSamples(parseSamples(string(own)), p.latest))
}

func combineSamples(all, theirs []sample) []sample {
	index, buckets := map[string]int{}, map[string]bool{"": true}
	for i, s := range all {
		index[s.series] = i
		buckets[s.bucket()] = true
	}
	for _, s := range theirs {
		switch i, both := index[s.series]; {
		case s.rule == keepOwn, !buckets[s.bucket()]: // do not bring back the series of a removed bucket
		case !both:
			all = append(all, s)
		case s.rule == maxGauges:
			all[i].value = max(all[i].value, s.value)
		default:
			all[i].value += s.value
		}
	}
	return all
}

func (s sample) bucket() string {
	_, rest, _ := strings.Cut(s.series, `bucket_id="`)
	id, _, _ := strings.Cut(rest, `"`)
	return id
}
