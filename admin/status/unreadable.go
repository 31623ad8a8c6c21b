package status

import (
	"fmt"
	"strings"

	"sluice.internal/sluice.git/analysis/storedcode"
)

// MaxUnreadable is how many unreadable modules a message names.
const MaxUnreadable = 10

// UnreadableRemedy is the advice for encrypted and CLR modules.
const UnreadableRemedy = "create the modules without WITH ENCRYPTION, or list those that leave no session state in pool.stateless_procedures"

// UnreadableNames returns the modules' names, as pool.stateless_procedures accepts them.
func UnreadableNames(modules []storedcode.UnreadableModule) (names []string) {
	for _, m := range modules {
		names = append(names, m.FullName())
	}
	return names
}

// DescribeUnreadable says what unreadable modules cost. names has some or all of the total.
func DescribeUnreadable(names []string, total int) string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = fmt.Sprintf("%q", name)
	}
	list := strings.Join(quoted, ", ")
	if more := total - len(names); more > 0 {
		list += fmt.Sprintf(" and %d more", more)
	}
	return "encrypted or CLR code pins its callers, which also need connections with their own names: " + list
}

// unreadableRows returns the SHOW POOLING row for a bucket's unreadable modules, if it has any.
func unreadableRows(code *storedcode.Library) []codeRow {
	modules, total := code.UnreadableModules(MaxUnreadable)
	if total == 0 {
		return nil
	}
	return []codeRow{{why: "stored code: " + DescribeUnreadable(UnreadableNames(modules), total), help: UnreadableRemedy}}
}
