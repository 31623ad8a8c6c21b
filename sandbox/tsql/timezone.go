package tsql

import (
	"strings"
	"time"
)

// windowsZones maps the time zones of sys.time_zone_info to their IANA names.
var windowsZones = map[string]string{
	"Hawaiian Standard Time": "Pacific/Honolulu", "Alaskan Standard Time": "America/Anchorage", "Pacific Standard Time": "America/Los_Angeles",
	"US Mountain Standard Time": "America/Phoenix", "Mountain Standard Time": "America/Denver", "Central Standard Time": "America/Chicago",
	"Eastern Standard Time": "America/New_York", "US Eastern Standard Time": "America/Indianapolis", "Atlantic Standard Time": "America/Halifax",
	"SA Pacific Standard Time": "America/Bogota", "E. South America Standard Time": "America/Sao_Paulo", "Argentina Standard Time": "America/Buenos_Aires",
	"UTC": "UTC", "GMT Standard Time": "Europe/London", "Greenwich Standard Time": "Atlantic/Reykjavik", "W. Europe Standard Time": "Europe/Berlin",
	"Central Europe Standard Time": "Europe/Budapest", "Central European Standard Time": "Europe/Warsaw", "Romance Standard Time": "Europe/Paris",
	"GTB Standard Time": "Europe/Bucharest", "FLE Standard Time": "Europe/Kiev", "E. Europe Standard Time": "Europe/Chisinau",
	"South Africa Standard Time": "Africa/Johannesburg", "Egypt Standard Time": "Africa/Cairo", "Israel Standard Time": "Asia/Jerusalem",
	"Turkey Standard Time": "Europe/Istanbul", "Russian Standard Time": "Europe/Moscow", "Arab Standard Time": "Asia/Riyadh",
	"Arabian Standard Time": "Asia/Dubai", "Pakistan Standard Time": "Asia/Karachi", "India Standard Time": "Asia/Calcutta",
	"Nepal Standard Time": "Asia/Katmandu", "Bangladesh Standard Time": "Asia/Dhaka", "SE Asia Standard Time": "Asia/Bangkok",
	"China Standard Time": "Asia/Shanghai", "Singapore Standard Time": "Asia/Singapore", "W. Australia Standard Time": "Australia/Perth",
	"Tokyo Standard Time": "Asia/Tokyo", "Korea Standard Time": "Asia/Seoul", "AUS Eastern Standard Time": "Australia/Sydney",
	"E. Australia Standard Time": "Australia/Brisbane", "New Zealand Standard Time": "Pacific/Auckland",
}

func timeZone(name string) (*time.Location, error) {
	for windows, other := range windowsZones {
		if strings.EqualFold(windows, name) {
			z, err := time.LoadLocation(other)
			if err != nil { // the machine has no time zone database
				return nil, errUnsupported("the time zone " + windows)
			}
			return z, nil
		}
	}
	return nil, abortf(9820, "The time zone parameter '%s' provided to AT TIME ZONE clause is invalid.", name)
}

// zone reads an offset like +02:00.
func zone(s string) (*time.Location, error) {
	t, err := time.Parse("-07:00", s)
	if err != nil {
		return nil, abortf(9812, "The timezone provided to builtin function switchoffset is invalid.")
	}
	_, off := t.Zone()
	return time.FixedZone("", off), nil
}

// bindAtTimeZone binds AT TIME ZONE: a time with an offset is converted to the zone, and one
// without is interpreted as local time there.
func bindAtTimeZone(c *compiler, x *funcExpr, sc *scope) (*boundExpr, error) {
	args, err := c.bindAll(x.args, sc)
	if err != nil {
		return nil, err
	}
	from := args[0].t
	to := offsetType(args)
	return compose(to, args, func(x *ectx) (Value, error) {
		v, err := args[0].eval(x)
		if err != nil || v == nil {
			return nil, err
		}
		name, err := args[1].eval(x)
		if err != nil {
			return nil, err
		}
		z, err := timeZone(str(name))
		if err != nil {
			return nil, err
		}
		d, err := convert(v, from, to, convOpts{dateFormat: x.dateFormat()})
		if err != nil {
			return nil, err
		}
		a := d.(time.Time).In(z) //nolint:forcetypeassert // date and time values are time.Time
		if from.kind != kDateTimeOffset {
			a = inZone(d.(time.Time), z) //nolint:forcetypeassert // as above
		}
		_, off := a.Zone()
		return a.In(time.FixedZone("", off)), nil
	}), nil
}

// inZone returns the same date and wall-clock time in another zone.
func inZone(a time.Time, z *time.Location) time.Time {
	return time.Date(a.Year(), a.Month(), a.Day(), a.Hour(), a.Minute(), a.Second(), a.Nanosecond(), z)
}

// offsetType is datetimeoffset with the scale of the first argument.
func offsetType(args []*boundExpr) typ {
	t := tDateTimeOffset
	switch a := args[0].t; a.kind {
	case kDateTime2, kDateTimeOffset:
		t.scale = a.scale
	case kDateTime:
		t.scale = 3
	case kSmallDateTime:
		t.scale = 0
	}
	return t
}

func zoneFuncs(m map[string]scalarFunc) {
	in := func(read typ, f func(a time.Time, z *time.Location) time.Time) scalarFunc {
		return scalarFunc{2, 2, "as", offsetType, false, false, false, func(x *ectx, v []Value, t []typ) (Value, error) {
			d, err := convert(v[0], t[0], read, convOpts{dateFormat: x.dateFormat()})
			if err != nil {
				return nil, err
			}
			z, err := zone(str(v[1]))
			if err != nil {
				return nil, err
			}
			return f(d.(time.Time), z), nil //nolint:forcetypeassert // date and time values are time.Time
		}}
	}
	m["SWITCHOFFSET"] = in(tDateTimeOffset, time.Time.In)
	m["TODATETIMEOFFSET"] = in(tDateTime2, inZone)
	m["CURRENT_TIMEZONE"] = scalarFunc{0, 0, "a", fixed(varchar(128)), false, true, false, func(*ectx, []Value, []typ) (Value, error) {
		return "(UTC) Coordinated Universal Time", nil
	}}
}
