package main

import (
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/admin/report"
)

func TestLadderDecidesTheGoal(t *testing.T) {
	for advised := 4; advised < generousLimit; advised++ {
		limits := ladder(advised)
		isWithin := func(limit int) bool { return 100*advised <= (100+tolerance)*limit }
		i := slices.IndexFunc(limits, func(limit int) bool { return !isWithin(limit) })
		if limits[0] != advised || i < 1 || limits[i-1] != limits[i]+1 {
			t.Errorf("the limits for %d are %v", advised, limits)
		}
	}
}

func TestRowJudgesSafetyAndExcess(t *testing.T) {
	for want, waits := range map[string][3]time.Duration{
		"| 40 | 25 | met | passed |":        {s, 10 * s, 11 * s},
		"| 39 | 28 | **missed** | passed |": {s, s, s},
		"| 50 | 0 | met | passed |":         {s, 11 * s, s},
		"| FAILED |":                        {11 * s, s, s},
	} {
		r := result{trials: []*trial{
			{limit: 50, longest: waits[0], predicted: report.LimitBucket{Answer: report.Enough}}, {limit: 40, longest: waits[1]}, {limit: 39, longest: waits[2]},
		}}
		if row := r.row(); !strings.Contains(row, want) {
			t.Errorf("want %q in %s", want, row)
		}
	}
}
