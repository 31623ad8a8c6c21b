package rds

import (
	"strings"
	"testing"
)

func TestIsEndpoint(t *testing.T) {
	for host, want := range map[string]bool{
		"db1.example.us-east-1.rds.amazonaws.com":     true,
		"DB1.EXAMPLE.US-EAST-1.RDS.AMAZONAWS.COM.":    true,
		"db1.example.rds.cn-north-1.amazonaws.com.cn": true,
		"db1.example.cn-north-1.rds.amazonaws.com.cn": true,
		"example.compute-1.amazonaws.com":             false,
		"example.cn-north-1.compute.amazonaws.com.cn": false,
		"db1.rds.amazonaws.com.example.test":          false,
		"":                                            false,
	} {
		if IsEndpoint(host) != want {
			t.Errorf("%q: want %v", host, want)
		}
	}
}

func TestGrantsQuoteTheLogin(t *testing.T) {
	if text := Grants("a]b"); strings.Count(text, "[a]]b]") != 3 {
		t.Error(text)
	}
}
