package rig

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"strconv"
	"strings"

	"sluice.internal/sluice.git/scripts/internal/fetch"
)

// Metrics are the values of a node's metrics page, by name with labels.
type Metrics map[string]float64

// Metrics asks a node for its metrics.
func (p *Probe) Metrics(ctx context.Context, n *Node) (Metrics, error) {
	page, err := fetch.Page(ctx, p.http, "http://"+n.Addr(n.Ports.Metrics)+"/metrics")
	if err != nil {
		return nil, err
	}
	return ParseMetrics(page), nil
}

// ParseMetrics parses the Prometheus text format. It skips lines that are not samples.
func ParseMetrics(page []byte) Metrics {
	m := Metrics{}
	for lines := bufio.NewScanner(bytes.NewReader(page)); lines.Scan(); {
		line := lines.Text()
		at := strings.LastIndexByte(line, ' ')
		if at < 0 || strings.HasPrefix(line, "#") {
			continue
		}
		if v, err := strconv.ParseFloat(line[at+1:], 64); err == nil {
			m[line[:at]] = v
		}
	}
	return m
}

// Bucket returns the value of a metric whose only label is the bucket.
func (m Metrics) Bucket(name, bucket string) float64 {
	return m[fmt.Sprintf("%s{bucket_id=%q}", name, bucket)]
}

// Sum adds up a metric over all its labels.
func (m Metrics) Sum(name string) float64 {
	sum := 0.0
	for full, v := range m {
		if full == name || strings.HasPrefix(full, name+"{") {
			sum += v
		}
	}
	return sum
}
