package tsql

import (
	"slices"
	"strings"
	"time"
)

// culture holds a locale's date and number formats, for FORMAT, PARSE and, by the session's
// language, DATENAME.
type culture struct {
	name             string
	months, days     []string // nil: English
	short, long      string   // date patterns in .NET syntax
	point, thousands string
	money            string // currency pattern; n stands for the number
	order            string // order of day, month and year
}

var cultures = []culture{
	{"en-US", nil, nil, "M/d/yyyy", "dddd, MMMM dd, yyyy", ".", ",", "$n", "mdy"},
	{"en-GB", nil, nil, "dd/MM/yyyy", "dd MMMM yyyy", ".", ",", "£n", "dmy"},
	{
		"de-DE", strings.Fields("Januar Februar März April Mai Juni Juli August September Oktober November Dezember"),
		strings.Fields("Sonntag Montag Dienstag Mittwoch Donnerstag Freitag Samstag"), "dd.MM.yyyy", "dddd, d. MMMM yyyy", ",", ".", "n €", "dmy",
	},
	{
		"fr-FR", strings.Fields("janvier février mars avril mai juin juillet août septembre octobre novembre décembre"),
		strings.Fields("dimanche lundi mardi mercredi jeudi vendredi samedi"), "dd/MM/yyyy", "dddd d MMMM yyyy", ",", "\u00a0", "n €", "dmy",
	},
	{
		"es-ES", strings.Fields("enero febrero marzo abril mayo junio julio agosto septiembre octubre noviembre diciembre"),
		strings.Fields("domingo lunes martes miércoles jueves viernes sábado"), "dd/MM/yyyy", "dddd, d 'de' MMMM 'de' yyyy", ",", ".", "n €", "dmy",
	},
	{
		"it-IT", strings.Fields("gennaio febbraio marzo aprile maggio giugno luglio agosto settembre ottobre novembre dicembre"),
		strings.Fields("domenica lunedì martedì mercoledì giovedì venerdì sabato"), "dd/MM/yyyy", "dddd d MMMM yyyy", ",", ".", "n €", "dmy",
	},
}

// languageCultures maps the languages of SET LANGUAGE to culture names.
var languageCultures = map[string]string{"us_english": "en-US", "British": "en-GB", "Deutsch": "de-DE", "Français": "fr-FR", "Español": "es-ES", "Italiano": "it-IT"}

// cultureOf returns the named culture, or the session's culture if name is NULL.
func (x *ectx) cultureOf(name Value) (*culture, error) {
	want := str(name)
	if want == "" && x.s != nil {
		want = languageCultures[x.s.opts.language]
	}
	i := slices.IndexFunc(cultures, func(c culture) bool { return strings.EqualFold(c.name, want) })
	if i < 0 {
		return nil, errUnsupported("the culture " + want)
	}
	return &cultures[i], nil
}

func (c *culture) month(m time.Month) string {
	if c.months == nil {
		return m.String()
	}
	return c.months[m-1]
}

func (c *culture) day(d time.Weekday) string {
	if c.days == nil {
		return d.String()
	}
	return c.days[d]
}

// toNeutral converts text from this culture's format to a neutral one. Numbers get a
// decimal point; dates get English month names and lose the day of the week.
func (c *culture) toNeutral(s string, to typ) string {
	if to.isNumeric() {
		s = strings.Map(func(r rune) rune {
			if strings.ContainsRune("$€£ \u00a0\u202f", r) || string(r) == c.thousands {
				return -1
			}
			return r
		}, s)
		return strings.Replace(s, c.point, ".", 1)
	}
	for d := time.Sunday; d <= time.Saturday; d++ {
		if name := c.day(d); len(s) > len(name) && strings.EqualFold(s[:len(name)], name) {
			s = strings.TrimLeft(s[len(name):], ", ")
		}
	}
	for m := time.January; m <= time.December && c.months != nil; m++ {
		s = replaceFold(s, c.month(m), m.String())
	}
	return s
}

// parseText implements PARSE for the string s.
func (x *ectx) parseText(s string, from, to typ, named Value) (Value, error) {
	c, err := x.cultureOf(named)
	if err != nil {
		return nil, err
	}
	v, err := convert(c.toNeutral(s, to), from, to, convOpts{dateFormat: c.order})
	if err != nil {
		return nil, abortf(9819, "Error converting string value '%s' into data type %s using culture '%s'.", s, kindNames[to.kind], str(named))
	}
	return v, nil
}
