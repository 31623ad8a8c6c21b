package statement

import (
	"slices"
	"strings"
	"testing"

	"sluice.internal/sluice.git/tds"
)

func TestOnlyUses(t *testing.T) {
	for text, want := range map[string]bool{
		"USE db": true, " use [a b];\r\n": true, `USE "a"`: true, "USE[a]": true, "USE ä": true,
		"": false, "USE": false, "USE ": false, "USED b": false, "USE a SELECT 1": false, "USE a;SELECT 1": false, "USE [a] SELECT [b]": false,
		"USE a--b": true, "SELECT 1": false, "USE a/**/": true, "USE a--\nSELECT 1": false, "USE a.b": false, "USE [a": false,
	} {
		if got := OnlyUses(tds.AppendUTF16(nil, text)); got != want {
			t.Errorf("%q: %v", text, got)
		}
	}
	if OnlyUses(slices.Repeat([]byte{'U', 0}, 4000)) {
		t.Error("a long text")
	}
}

func TestUsedDatabases(t *testing.T) {
	for text, want := range map[string]string{
		"use a; INSERT m VALUES (1); USE [b]]c]":             "a b]c",
		"/* x */ USE/**/a -- USE b":                          "a",
		"IF 1 = 1 USE\"a\"":                                  "a",
		"SELECT USER, [use] u, 'USE a', @use b, reuse c":     "",
		"SELECT 1 OPTION (USE HINT ('x'), USE PLAN N'plan')": "",
	} {
		if got := strings.Join(UsedDatabases(tds.AppendUTF16(nil, text), true), " "); got != want {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
	if got := UsedDatabases(tds.AppendUTF16(nil, "USE a USE tenant_1"), false); len(got) != 1 {
		t.Errorf("a name that may go on in the next packet counts: %q", got)
	}
}
