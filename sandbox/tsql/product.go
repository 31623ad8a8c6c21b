package tsql

import (
	"encoding/binary"
	"fmt"

	"sluice.internal/sluice.git/tds"
)

// Product is the server that an engine emulates.
type Product int

// The products.
const (
	SQLServer2022 Product = iota
	SQLServer2025
	AzureSQL // Azure SQL Database
)

// release holds a product's name, edition and version.
type release struct {
	name, edition   string
	update, article string // cumulative update and its KB article
	major, build    int
	revision        int
	engineEdition   int64
}

func (p Product) release() release {
	switch p {
	case SQLServer2025:
		return release{"Microsoft SQL Server 2025", "Enterprise Developer Edition (64-bit)", "CU10", "KB5125471", 17, 5035, 5, 3}
	case AzureSQL:
		return release{"Microsoft SQL Azure", "SQL Azure", "", "", 12, 2000, 8, 5}
	}
	return release{"Microsoft SQL Server 2022", "Developer Edition (64-bit)", "CU14", "KB5038325", 16, 4135, 4, 3}
}

// Version is the product's version in PRELOGIN and LOGINACK.
func (p Product) Version() tds.ProductVersion {
	r := p.release()
	return tds.ProductVersion{Major: byte(r.major), Build: uint16(r.build)}
}

func (r release) version() string { return fmt.Sprintf("%d.0.%d.%d", r.major, r.build, r.revision) }

// banner is @@VERSION.
func (r release) banner() string {
	const engine = "On the Sandbox Engine: T-SQL on SQLite"
	if r.update == "" {
		return fmt.Sprintf("%s (RTM) - %s \n\t%s", r.name, r.version(), engine)
	}
	return fmt.Sprintf("%s (RTM-%s) (%s) - %s (X64) \n\t%s\n\t%s on Linux <X64>", r.name, r.update, r.article, r.version(), engine, r.edition)
}

// property returns a value of SERVERPROPERTY that depends on the product.
func (r release) property(name string) (v Value, ok bool) {
	switch name {
	case "productversion", "resourceversion":
		return r.version(), true
	case "productmajorversion":
		return itoa(int64(r.major)), true
	case "productminorversion":
		return "0", true
	case "productbuild":
		return itoa(int64(r.build)), true
	case "edition":
		return r.edition, true
	case "engineedition":
		return r.engineEdition, true
	case "productupdatelevel":
		return r.update, r.update != ""
	case "productupdatereference":
		return r.article, r.article != ""
	}
	return nil, false
}

// defaultContext is CONTEXT_INFO() where none was set: NULL, but on Azure SQL
// Database a GUID that is unique to the session.
func (s *Session) defaultContext() Value {
	if s.eng.opts.Product != AzureSQL {
		return nil
	}
	le := binary.LittleEndian
	return le.AppendUint64(le.AppendUint64(nil, uint64(s.loginTime.UnixNano())), uint64(s.spid))
}
