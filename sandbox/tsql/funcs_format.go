package tsql

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// formatFunc is FORMAT for the common .NET patterns.
func formatFunc(x *ectx, v []Value, t []typ) (Value, error) {
	f := str(v[1])
	var named Value
	if len(v) > 2 {
		named = v[2]
	}
	c, err := x.cultureOf(named)
	if err != nil {
		return nil, err
	}
	if d, ok := v[0].(time.Time); ok {
		if t[0].kind == kTime && strings.ContainsAny(strings.ReplaceAll(f, `\`, ""), ":.") && !strings.Contains(f, `\`) {
			return nil, nil // .NET requires these characters to be escaped in TimeSpan patterns
		}
		switch f {
		case "d":
			f = c.short
		case "D":
			f = c.long
		}
		return c.formatTime(d, f), nil
	}
	n, ok := toFloat(v[0])
	if !ok {
		return nil, abortf(8116, "Argument data type %s is invalid for argument 1 of format function.", kindNames[t[0].kind])
	}
	if f == "G" || f == "g" { // money and decimal keep all their decimal places
		switch v[0].(type) {
		case Money, Decimal:
			text, err := toText(v[0], t[0], convOpts{style: 2})
			return strings.Replace(text, ".", c.point, 1), err
		}
	}
	return c.formatNumber(n, f), nil
}

// formatNumber formats a number with a standard pattern (a letter and optional digits) or a custom
// pattern of placeholders.
func (c *culture) formatNumber(n float64, f string) string {
	if f == "" || !strings.ContainsRune("NnFfDdPpCcGgXxEe", rune(f[0])) {
		return c.formatCustom(n, f)
	}
	digits, err := strconv.Atoi(f[1:])
	if err != nil {
		if len(f) > 1 {
			return c.formatCustom(n, f)
		}
		digits = 2
	}
	digits = max(0, min(digits, 50))
	sign := ""
	if n < 0 {
		sign = "-"
	}
	fixed := func(n float64) string { return strconv.FormatFloat(math.Abs(n), 'f', digits, 64) }
	switch f[0] {
	case 'N', 'n':
		return sign + c.addSeparators(fixed(n))
	case 'F', 'f':
		return sign + strings.Replace(fixed(n), ".", c.point, 1)
	case 'D', 'd':
		if len(f) == 1 {
			digits = 0
		}
		return fmt.Sprintf("%s%0*d", sign, digits, int64(math.Abs(n)))
	case 'P', 'p':
		return sign + c.addSeparators(fixed(n*100)) + " %"
	case 'C', 'c':
		return sign + strings.Replace(c.money, "n", c.addSeparators(fixed(n)), 1)
	case 'X', 'x':
		return fmt.Sprintf(map[bool]string{true: "%0*X", false: "%0*x"}[f[0] == 'X'], digits*min(1, len(f)-1), int64(n))
	case 'E', 'e':
		if len(f) == 1 {
			digits = 6
		}
		mantissa, power, _ := strings.Cut(strconv.FormatFloat(n, 'e', digits, 64), "e")
		return strings.Replace(mantissa, ".", c.point, 1) + f[:1] + power[:1] + fmt.Sprintf("%03s", power[1:])
	}
	return strings.Replace(strconv.FormatFloat(n, 'g', -1, 64), ".", c.point, 1)
}

// addSeparators inserts the culture's separators into a formatted number.
func (c *culture) addSeparators(s string) string {
	whole, fraction, _ := strings.Cut(s, ".")
	for k := len(whole) - 3; k > 0; k -= 3 {
		whole = whole[:k] + c.thousands + whole[k:]
	}
	if fraction != "" {
		whole += c.point + fraction
	}
	return whole
}

// formatCustom formats a number with a custom .NET pattern: 0 is a digit, # an optional
// digit, a comma between them groups the digits, anything else is literal.
func (c *culture) formatCustom(n float64, f string) string {
	if parts := strings.Split(f, ";"); len(parts) > 1 { // sections for negative numbers and for zero
		switch {
		case n < 0:
			return c.formatCustom(-n, parts[1])
		case n == 0 && len(parts) > 2:
			return c.formatCustom(0, parts[2])
		}
		f = parts[0]
	}
	if strings.Contains(f, "%") {
		n *= 100
	}
	whole, fraction, _ := strings.Cut(f, ".")
	most, least := strings.Count(fraction, "0")+strings.Count(fraction, "#"), strings.LastIndex(fraction, "0")+1
	digits, decimals, _ := strings.Cut(strconv.FormatFloat(math.Abs(n), 'f', most, 64), ".")
	if digits == "0" {
		digits = ""
	}
	group := strings.Contains(strings.Trim(whole, ","), ",")
	out, placed := "", 0
	put := func(digit string) {
		if group && placed > 0 && placed%3 == 0 {
			out = c.thousands + out
		}
		out, placed = digit+out, placed+1
	}
	first := strings.IndexAny(whole, "0#")
	for i := len(whole) - 1; i >= 0; i-- {
		switch ch := whole[i]; {
		case ch == '0' || ch == '#':
			if digits != "" {
				put(digits[len(digits)-1:])
				digits = digits[:len(digits)-1]
			} else if ch == '0' {
				put("0")
			}
			for i == first && digits != "" {
				put(digits[len(digits)-1:])
				digits = digits[:len(digits)-1]
			}
		case ch != ',' && ch != '\\' && ch != '\'' && ch != '"':
			out = whole[i:i+1] + out
		}
	}
	for len(decimals) > least && strings.HasSuffix(decimals, "0") {
		decimals = decimals[:len(decimals)-1]
	}
	if decimals != "" {
		out += c.point + decimals
	}
	if n < 0 {
		out = "-" + out
	}
	return out + strings.Trim(fraction, "0#")
}

// formatTime prints a time by a .NET pattern.
func (c *culture) formatTime(t time.Time, f string) string {
	var b strings.Builder
	for i := 0; i < len(f); {
		ch := f[i]
		n := 1
		for i+n < len(f) && f[i+n] == ch {
			n++
		}
		switch ch {
		case 'y':
			if n <= 2 {
				b.WriteString(t.Format("06"))
			} else {
				fmt.Fprintf(&b, "%0*d", min(n, 9), t.Year())
			}
		case 'M':
			b.WriteString(namedPart(n, int(t.Month()), c.month(t.Month())))
		case 'd':
			b.WriteString(namedPart(n, t.Day(), c.day(t.Weekday())))
		case 'H':
			fmt.Fprintf(&b, "%0*d", min(n, 2), t.Hour())
		case 'h':
			fmt.Fprintf(&b, "%0*d", min(n, 2), (t.Hour()+11)%12+1)
		case 'm':
			fmt.Fprintf(&b, "%0*d", min(n, 2), t.Minute())
		case 's':
			fmt.Fprintf(&b, "%0*d", min(n, 2), t.Second())
		case 'f':
			b.WriteString(fmt.Sprintf("%09d", t.Nanosecond())[:min(n, 7)])
		case 't':
			b.WriteString(t.Format("PM")[:min(n, 2)])
		case 'z':
			b.WriteString(t.Format("-07:00"))
		case '\\':
			n = min(2, len(f)-i)
			b.WriteString(f[i+1 : i+n])
		case '\'', '"':
			end := strings.IndexByte(f[i+1:], ch)
			if end < 0 {
				end = len(f) - i - 1
			}
			b.WriteString(f[i+1 : i+1+end])
			n = min(end+2, len(f)-i)
		default:
			b.WriteString(f[i : i+n])
		}
		i += n
	}
	return b.String()
}

// namedPart formats a month or a day: as a number for one or two pattern letters, abbreviated for
// three, and in full for more.
func namedPart(letters, number int, name string) string {
	switch {
	case letters <= 2:
		return fmt.Sprintf("%0*d", letters, number)
	case letters == 3:
		return string([]rune(name)[:min(3, len([]rune(name)))])
	}
	return name
}
