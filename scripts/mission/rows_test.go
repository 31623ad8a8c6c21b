package main

import "testing"

func TestRowsKeepTheirOwnStamps(t *testing.T) {
	const header = "\n\n| Variant | p50 |\n|---|--:|\n"
	section := "First." + header + "| a | 1 |\n| b | 1 |\n| c | 1 |\n"
	for _, run := range []struct{ stamp, rows string }{
		{"Second.", "| b | 2 |\n| c | 2 |\n"},
		{"Third.", "| b | 3 |\n"},
		{"Fourth.", "| b | 4 |\n| d | 4 |\n"},
	} {
		var err error
		if section, err = mergeRows(section, run.stamp+header+run.rows, run.stamp); err != nil {
			t.Fatal(err)
		}
	}
	want := "First." + header + "| a | 1 |\n| b | 4 |\n| c | 2 |\n| d | 4 |\n\n" + rowsLabel + "c. Second.\n\n" + rowsLabel + "b, d. Fourth.\n"
	if section != want {
		t.Errorf("got\n%s\nwant\n%s", section, want)
	}
	if _, err := mergeRows(section, "| Variant | p99 |\n|---|--:|\n| a | 5 |\n", "Fifth."); err == nil {
		t.Error("a row was merged into a table with other columns")
	}
}
