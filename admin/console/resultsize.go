package console

import (
	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/internal/refusal"
)

// maxResults limits the memory for the results of one batch, in bytes. The command that exceeds it still returns its rows.
const maxResults = 64 << 20

// sizeOf estimates the memory of a result.
func sizeOf(r session.ConsoleResult) int {
	const perValue = 32 // an interface, and what it points to
	size := len(r.Message) + perValue*len(r.Columns)
	for _, row := range r.Rows {
		for _, v := range row {
			text, _ := v.(string)
			size += perValue + len(text)
		}
	}
	return size
}

// checkResultSize refuses a statement that only returns rows, if the batch's results already have the given size. A
// command such as RESUME is never refused for that.
func checkResultSize(st parsedStatement, size int) *refusal.Error {
	if size <= maxResults || st.changesState() {
		return nil
	}
	return badCommand("the results of this batch exceed %d MiB; send fewer commands at a time, or narrow them with WHERE or LIMIT", maxResults>>20)
}
