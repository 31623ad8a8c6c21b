package status

import (
	"strings"
	"testing"
)

func TestTableAsText(t *testing.T) {
	tab := NewTable("name", "n:i", "share:f", "on:b")
	tab.Add("ä", 7, 0.5, true)
	tab.Add("longer, with a comma", nil, nil, nil)
	var text, csv strings.Builder
	tab.WriteText(&text)
	want := "name                  n  share  on\n--------------------  -  -----  ----\nä                     7    0.5  true\nlonger, with a comma\n"
	if text.String() != want {
		t.Errorf("text:\n%s\nwant:\n%s", text.String(), want)
	}
	if err := tab.WriteCSV(&csv); err != nil || csv.String() != "name,n,share,on\nä,7,0.5,true\n\"longer, with a comma\",,,\n" {
		t.Errorf("csv: %v\n%s", err, csv.String())
	}
	if b, err := tab.MarshalJSON(); err != nil || string(b) != `[{"name":"ä","n":7,"share":0.5,"on":true},{"name":"longer, with a comma","n":null,"share":null,"on":null}]` {
		t.Errorf("json: %v %s", err, b)
	}
}
