package sandbox

import (
	"fmt"
	"strings"

	"sluice.internal/sluice.git/sandbox/tsql"
)

// Product is the server to emulate. TestProducts lists the differences.
type Product = tsql.Product

// The products.
const (
	SQLServer2022 = tsql.SQLServer2022
	SQLServer2025 = tsql.SQLServer2025
	AzureSQL      = tsql.AzureSQL // Azure SQL Database
)

// ParseProduct reads "2022", "2025" or "azure".
func ParseProduct(s string) (Product, error) {
	switch strings.ToLower(s) {
	case "2022", "":
		return SQLServer2022, nil
	case "2025":
		return SQLServer2025, nil
	case "azure":
		return AzureSQL, nil
	}
	return 0, fmt.Errorf("%w: product %q, want 2022, 2025 or azure", ErrOptions, s)
}
