package configs

import (
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// units has Go's duration units and other common spellings.
var units = map[string]time.Duration{
	"ns": time.Nanosecond, "us": time.Microsecond, "µs": time.Microsecond, "μs": time.Microsecond,
	"ms": time.Millisecond, "msec": time.Millisecond, "millisecond": time.Millisecond,
	"s": time.Second, "sec": time.Second, "second": time.Second,
	"m": time.Minute, "min": time.Minute, "minute": time.Minute,
	"h": time.Hour, "hr": time.Hour, "hour": time.Hour,
	"d": 24 * time.Hour, "day": 24 * time.Hour,
	"w": 7 * 24 * time.Hour, "week": 7 * 24 * time.Hour,
}

var (
	spelledDuration = regexp.MustCompile(`^(?:\d+(?:\.\d+)? ?[a-zµμ]+ ?)+$`)
	durationPart    = regexp.MustCompile(`(\d+(?:\.\d+)?) ?([a-zµμ]+)`)
)

// parseDuration parses a Go duration, an informal one (30 s, 5min, 1d), or a number of seconds.
func parseDuration(text string) (time.Duration, error) {
	if seconds, err := strconv.ParseFloat(text, 64); err == nil {
		return nanoseconds(seconds * float64(time.Second))
	}
	if d, err := time.ParseDuration(text); err == nil {
		return d, nil
	}
	text = strings.Map(func(r rune) rune {
		if isStrangeSpace(r) {
			return ' '
		}
		return r
	}, text)
	if strings.HasSuffix(text, "M") { // "M" is ambiguous: minutes or months
		return 0, errNotOfType
	}
	text = strings.ToLower(text)
	if !spelledDuration.MatchString(text) {
		return 0, errNotOfType
	}
	sum := 0.0
	for _, part := range durationPart.FindAllStringSubmatch(text, -1) {
		unit, ok := units[part[2]]
		if one, many := strings.CutSuffix(part[2], "s"); !ok && many && len(one) > 1 {
			unit, ok = units[one]
		}
		n, err := strconv.ParseFloat(part[1], 64)
		if err != nil || !ok {
			return 0, errNotOfType
		}
		sum += n * float64(unit)
	}
	return nanoseconds(sum)
}

func nanoseconds(ns float64) (time.Duration, error) {
	if math.IsNaN(ns) || math.Abs(ns) >= math.MaxInt64 {
		return 0, errNotOfType
	}
	return time.Duration(ns), nil
}
