package query

import (
	"fmt"
	"strconv"
	"strings"

	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// Last are the values that a session's last statement has left.
type Last struct {
	Error int32 // @@ERROR
	Rows  int64 // ROWCOUNT_BIG()
}

// Last reads @@ERROR and the row count, and overwrites both.
func (p Prober) Last(transaction uint64) (Last, error) {
	answer, err := p.queryValueIn(roundtrip.SaveLast, transaction, "SELECT CONCAT(@@ERROR, '|', ROWCOUNT_BIG())")
	if err != nil {
		return Last{}, err
	}
	errorText, rowsText, _ := strings.Cut(answer, "|")
	number, badError := strconv.ParseInt(errorText, 10, 32)
	rows, badRows := strconv.ParseInt(rowsText, 10, 64)
	if badError != nil || badRows != nil || rows < 0 {
		return Last{}, fmt.Errorf("%w: no @@ERROR and row count", tds.ErrNotScalar)
	}
	return Last{int32(number), rows}, nil
}
