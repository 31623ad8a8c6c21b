package statement

import "strings"

// setFlag sets an ON/OFF option.
func (s *Settings) setFlag(o Option, on bool) {
	bit := Options(1) << o
	s.unknown &^= bit
	s.known |= bit
	s.on &^= bit
	if on {
		s.on |= bit
	}
	if bit&offAtLogin != 0 && !on {
		s.known &^= bit // these options are OFF after every login
	}
	if !on {
		return
	}
	switch o { // at most one of ANSI_NULL_DFLT_ON and ANSI_NULL_DFLT_OFF is ON
	case AnsiNullDfltOn:
		s.setFlag(AnsiNullDfltOff, false)
	case AnsiNullDfltOff:
		s.setFlag(AnsiNullDfltOn, false)
	}
}

// setFlags sets several options to the same value.
func (s *Settings) setFlags(set Options, on bool) {
	for o := Option(0); o < firstValued; o++ {
		if set.Has(o) {
			s.setFlag(o, on)
		}
	}
}

func (s *Settings) setLanguage(name string) {
	s.unknown &^= 1<<Language | 1<<DateFirst | 1<<DateFormat
	s.language = name
	s.dateFirst = 0
	s.dateFormat = 0
}

// setNumber sets an option whose value is a number and reports whether the number
// is in range.
func (s *Settings) setNumber(o Option, n int64) bool {
	if n < -1<<31 || n >= 1<<31 {
		return false
	}
	switch o {
	case DateFirst:
		if n < 1 || n > 7 {
			return false
		}
		s.dateFirst = uint8(n)
		s.normalizeDates()
	case LockTimeout:
		if n < -1 {
			return false
		}
		s.known |= 1 << LockTimeout
		s.lockTimeout = int32(n)
		if n == -1 { // no timeout, as at login
			s.known &^= 1 << LockTimeout
			s.lockTimeout = 0
		}
	case TextSize:
		switch {
		case n < -1:
			return false
		case n == 0:
			n = defaultTextSize
		case n == -1:
			n = 1<<31 - 1
		}
		s.textSize = int32(n)
	case RowCount:
		if n < 0 {
			return false
		}
		s.rowCount = int32(n)
	case DeadlockPriority:
		if n < -10 || n > 10 {
			return false
		}
		s.deadlock = int8(n)
	case CostLimit:
		if n < 0 {
			return false
		}
		s.known |= 1 << CostLimit
		s.costLimit = int32(n)
	default:
		return false
	}
	s.unknown &^= 1 << o
	return true
}

func (s *Settings) setDateFormat(name string) bool {
	for i, f := range dateFormats {
		if strings.EqualFold(f, name) {
			s.dateFormat = uint8(i + 1)
			s.normalizeDates()
			s.unknown &^= 1 << DateFormat
			return true
		}
	}
	return false
}

// setContextInfo sets CONTEXT_INFO to a binary literal of at most 128 bytes.
func (s *Settings) setContextInfo(literal string) bool {
	if len(literal) < 2 || len(literal) > 2+2*128 || strings.Contains(literal, `\`) { // a backslash is a line continuation
		return false
	}
	s.contextInfo = "0x" + strings.ToUpper(literal[2:])
	s.unknown &^= 1 << ContextInfo
	return true
}

func (s *Settings) setIsolation(level uint8) {
	s.isolation = level
	if level == ReadCommitted {
		s.isolation = 0
	}
	s.unknown &^= 1 << Isolation
}

func (s *Settings) setDatabase(name string) {
	s.database = name
	s.unknown &^= 1 << Database
}

// datesOf returns a language's default DATEFIRST and DATEFORMAT, encoded as in Settings. It knows only
// a few languages whose defaults are certain, and returns zeros for the rest. A missing language only
// costs redundant SET statements.
func datesOf(language string) (first, format uint8) {
	switch language {
	case "us_english":
		return 7, 1
	case "British", "Deutsch", "Français", "Español", "Italiano":
		return 1, 2
	}
	return 0, 0
}

// normalizeDates clears the date settings that equal the language's defaults.
func (s *Settings) normalizeDates() {
	first, format := datesOf(s.language)
	if s.dateFirst == first {
		s.dateFirst = 0
	}
	if s.dateFormat == format {
		s.dateFormat = 0
	}
}

// dateValues returns the effective date settings, or 0 where they are unknown.
func (s *Settings) dateValues() (first, format uint8) {
	first, format = datesOf(s.language)
	if s.dateFirst != 0 {
		first = s.dateFirst
	}
	if s.dateFormat != 0 {
		format = s.dateFormat
	}
	return first, format
}
