package tsql

import (
	_ "embed"
	"slices"
	"strings"
)

//go:embed library/columns.txt
var moreColumns string

// addListedColumns adds the columns in library/columns.txt to the views, and creates the views that are listed
// only there.
func addListedColumns(views map[string]sysRows) {
	for _, line := range strings.Split(moreColumns, "\n") {
		name, cols, ok := strings.Cut(line, " ")
		if !ok || name == "#" {
			continue
		}
		more := define(cols, func(*Session) [][]Value { return [][]Value{nil} })
		v, known := views[name]
		if !known {
			views[name] = emptyView(cols)
			continue
		}
		narrow, constants := v.rows, more.rows(nil)[0]
		wide := sysRows{cols: append(slices.Clone(v.cols), more.cols...), more: v.more}
		for i := range wide.cols {
			wide.cols[i].sql, wide.cols[i].index = "c"+itoa(int64(i+1)), i
		}
		wide.rows = func(s *Session) [][]Value {
			rows := narrow(s)
			for i, row := range rows {
				rows[i] = append(row[:len(row):len(row)], constants...)
			}
			return rows
		}
		views[name] = wide
	}
}

// detailViews are the less common views that tools and published scripts read.
func detailViews() map[string]sysRows {
	return map[string]sysRows{
		"sys.trigger_events": define("object_id:i type:i type_desc:n is_first:b is_last:b event_group_type:i event_group_type_desc:n is_trigger_event:b=1", func(s *Session) (rows [][]Value) {
			s.eachVisible(func(o any) {
				if g, ok := o.(*trigger); ok {
					for i, verb := range triggerVerbs {
						if slices.Contains(g.verbs, verb) {
							rows = append(rows, []Value{g.id, int64(i + 1), verb})
						}
					}
				}
			})
			return rows
		}),
		"sys.allocation_units": define("allocation_unit_id:l type:t type_desc:n container_id:l data_space_id:i total_pages:l used_pages:l data_pages:l", func(s *Session) (rows [][]Value) {
			for _, p := range partitionSizes(s) {
				rows = append(rows, []Value{p[0], int64(1), "IN_ROW_DATA", p[0], int64(1), p[6], p[5], p[5]})
			}
			return rows
		}),
		"sys.syslanguages": define("langid:s dateformat:n datefirst:t upgrade:i=0 name:n alias:n lcid:i", func(*Session) (rows [][]Value) {
			for alias, l := range languages {
				if !strings.EqualFold(alias, l.name) {
					rows = append(rows, []Value{int64(l.id), l.dateFormat, int64(l.dateFirst), int64(0), l.name, strings.ToUpper(alias[:1]) + alias[1:]})
				}
			}
			slices.SortFunc(rows, func(a, b []Value) int { return int(num(a[0]) - num(b[0])) })
			return rows
		}),
		// Queries use the rows of type P as a number table.
		"sys.spt_values": define("name:n number:i type:c low:i high:i status:i=0", func(*Session) [][]Value {
			return [][]Value{{nil, int64(1), "E", int64(8192), nil}, {nil, int64(0), "P", int64(1), int64(1)}}
		}).with(series{"c3='P' AND c2<2047", map[int]string{2: "c2+1", 4: "(c2+1)/8+1", 5: "1<<((c2+1)%8)"}}),
		"sys.time_zone_info": define("name:n current_utc_offset:n is_currently_dst:b", func(*Session) (rows [][]Value) {
			for name := range windowsZones {
				rows = append(rows, []Value{name})
			}
			slices.SortFunc(rows, func(a, b []Value) int { return strings.Compare(str(a[0]), str(b[0])) })
			return rows
		}),
	}
}

// triggerVerbs are ordered by their type numbers in sys.trigger_events.
var triggerVerbs = []string{"INSERT", "UPDATE", "DELETE"}
