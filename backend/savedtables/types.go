package savedtables

import "fmt"

// typeForm is how a data type is declared and stored.
type typeForm uint8

const (
	plainType   typeForm = iota // a fixed size, and no arguments
	decimalType                 // has a precision and a scale
	scaledType                  // has a scale
	bytesType                   // has a length in bytes, and depends on ANSI_PADDING
	unicodeType                 // has a length in pairs of bytes
	sysnameType                 // an alias of nvarchar(128)
	longType                    // text, ntext or image
)

// dataType is a data type on the allow-list.
type dataType struct {
	name       string
	form       typeForm
	characters bool   // the type has a collation
	zero       string // a literal that every column of the type accepts
}

// dataTypes are the allowed types by their user_type_id, which is the same on every server.
var dataTypes = map[int64]dataType{
	34:  {"image", longType, false, "0x"},
	35:  {"text", longType, true, "''"},
	36:  {"uniqueidentifier", plainType, false, "'00000000-0000-0000-0000-000000000000'"},
	40:  {"date", plainType, false, "'19000101'"},
	41:  {"time", scaledType, false, "'00:00:00'"},
	42:  {"datetime2", scaledType, false, "'19000101'"},
	43:  {"datetimeoffset", scaledType, false, "'19000101'"},
	48:  {"tinyint", plainType, false, "0"},
	52:  {"smallint", plainType, false, "0"},
	56:  {"int", plainType, false, "0"},
	58:  {"smalldatetime", plainType, false, "'19000101'"},
	59:  {"real", plainType, false, "0"},
	60:  {"money", plainType, false, "0"},
	61:  {"datetime", plainType, false, "'19000101'"},
	62:  {"float", plainType, false, "0"},
	99:  {"ntext", longType, true, "''"},
	104: {"bit", plainType, false, "0"},
	106: {"decimal", decimalType, false, "0"},
	108: {"numeric", decimalType, false, "0"},
	122: {"smallmoney", plainType, false, "0"},
	127: {"bigint", plainType, false, "0"},
	165: {"varbinary", bytesType, false, "0x"},
	167: {"varchar", bytesType, true, "''"},
	173: {"binary", bytesType, false, "0x"},
	175: {"char", bytesType, true, "''"},
	231: {"nvarchar", unicodeType, true, "''"},
	239: {"nchar", unicodeType, true, "''"},
	256: {"sysname", sysnameType, true, "''"},
}

// unlimited is the size of a (max) type.
const unlimited = -1

// columnType is a data type with its arguments. Those that the type lacks are zero.
type columnType struct {
	dataType
	size             int64 // in bytes, or unlimited
	precision, scale int64
}

// withArguments returns the type of a column that has these values in the catalog.
func (t dataType) withArguments(size, precision, scale int64) columnType {
	c := columnType{dataType: t}
	switch t.form {
	case decimalType:
		c.precision, c.scale = precision, scale
	case scaledType:
		c.scale = scale
	case bytesType, unicodeType, sysnameType:
		c.size = size
	case longType:
		c.size = unlimited
	case plainType:
	}
	return c
}

// hasLength reports whether the type is a string of characters or bytes.
func (t columnType) hasLength() bool { return t.form >= bytesType }

// hasPadding reports whether a column of the type has a setting of ANSI_PADDING.
func (t columnType) hasPadding() bool { return t.form == bytesType && t.size != unlimited }

// String returns the type as CREATE TABLE declares it.
func (t columnType) String() string {
	switch {
	case t.form == decimalType:
		return fmt.Sprintf("%s(%d, %d)", t.name, t.precision, t.scale)
	case t.form == scaledType:
		return fmt.Sprintf("%s(%d)", t.name, t.scale)
	case t.form != bytesType && t.form != unicodeType:
		return t.name
	case t.size == unlimited:
		return t.name + "(max)"
	case t.form == unicodeType:
		return fmt.Sprintf("%s(%d)", t.name, t.size/2)
	}
	return fmt.Sprintf("%s(%d)", t.name, t.size)
}

// asBinary returns an expression for all bytes of a value. Its size is no larger than necessary, because the server
// reserves memory by it.
func (t columnType) asBinary(value string) string {
	switch {
	case !t.hasLength():
		return "CAST(" + value + " AS varbinary(32))"
	case t.size != unlimited:
		return fmt.Sprintf("CAST(%s AS varbinary(%d))", value, t.size)
	case t.name == "text":
		value = "CAST(" + value + " AS varchar(max))"
	case t.name == "ntext":
		value = "CAST(" + value + " AS nvarchar(max))"
	}
	return "CAST(" + value + " AS varbinary(max))"
}

func unsupportedType(id int64) string {
	switch id {
	case 98:
		return "a sql_variant column"
	case 189:
		return "a rowversion column"
	case 241:
		return "an xml column"
	}
	return "a column of a user-defined, spatial or unknown type"
}
