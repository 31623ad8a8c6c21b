package tds

// Stages of a COLMETADATA.
const (
	stageColumnCount = iota
	stageKeyCount    // column encryption: number of entries in the key table
	stageKeys        // column encryption: entries of the key table
	stageColumns
)

// metadataPart reads the next part of a COLMETADATA (MS-TDS 2.2.7.4) and records
// the columns' rules. It either consumes a whole part, or sets c.err.
func (w *Walker) metadataPart(c *cursor) (last bool) {
	p := &w.parse
	switch p.stage {
	case stageColumnCount:
		n := int(c.u16())
		if c.err != nil {
			return false
		}
		if n == noMetadata {
			// The previous result set's columns apply, if there was one. Otherwise, the walk
			// fails at the first row.
			return true
		}
		w.columns, w.hasColumns = w.columns[:0], n == 0
		p.stage, p.left = stageColumns, n
		if w.ColumnEncryption {
			p.stage = stageKeyCount
			return false
		}
		return n == 0
	case stageKeyCount:
		n := int(c.u16())
		if c.err != nil {
			return false
		}
		p.stage, p.sub = stageKeys, n
		if n == 0 {
			p.stage = stageColumns
			return p.left == 0
		}
	case stageKeys:
		c.skipKey()
		if c.err != nil {
			return false
		}
		if p.sub--; p.sub == 0 {
			p.stage = stageColumns
			return p.left == 0
		}
	default:
		rule := w.columnPart(c)
		if c.err != nil {
			return false
		}
		w.columns = append(w.columns, rule)
		p.left--
		w.hasColumns = p.left == 0
		return w.hasColumns
	}
	return false
}

// columnPart reads one column of a COLMETADATA.
func (w *Walker) columnPart(c *cursor) columnRule {
	c.userType(w.version)
	flags := c.u16()
	t, _ := c.typeInfo(false)
	if t.isLong() {
		c.tableName(w.version)
	}
	if w.ColumnEncryption && flags&ColEncrypted != 0 {
		c.u16() // ordinal in the key table
		c.skipCryptoMetadata(w.version)
	}
	c.bVarchar()
	return t.rule()
}

// skipKey steps over one EK_INFO of the key table.
func (c *cursor) skipKey() {
	c.take(4 + 4 + 4 + 8) // database, key, key version, metadata version
	for n := c.u8(); n > 0 && c.err == nil; n-- {
		c.take(int(c.u16())) // encrypted key
		c.bVarchar()         // key store
		c.usVarchar()        // key path
		c.bVarchar()         // algorithm
	}
}

// skipCryptoMetadata skips a CryptoMetaData structure, starting after its leading ordinal. A
// RETURNVALUE has no such ordinal.
func (c *cursor) skipCryptoMetadata(v Version) {
	c.userType(v)
	_, _ = c.typeInfo(false) // type of the plaintext value; any error stays in c
	if c.u8() == 0 {
		c.bVarchar() // name of a custom algorithm
	}
	c.take(2) // algorithm type, normalisation version
}

// Stages of a DATACLASSIFICATION.
const (
	stageLabelCount = iota
	stageLabels
	stageTypeCount
	stageTypes
	stageRank
	stageClassColumns
	stageClassColumn
	stageProperties
)

// classificationPart reads the next part of a DATACLASSIFICATION (MS-TDS 2.2.7.5):
// labels, information types, and each column's pairs of label and information type.
func (w *Walker) classificationPart(c *cursor) (last bool) {
	p := &w.parse
	switch p.stage {
	case stageLabelCount, stageTypeCount:
		if n := int(c.u16()); c.err == nil {
			p.left = n
			p.stage++
			if n == 0 {
				p.stage++
			}
		}
	case stageLabels, stageTypes:
		c.bVarchar() // name
		c.bVarchar() // id
		if c.err == nil {
			if p.left--; p.left == 0 {
				p.stage++
			}
		}
	case stageRank:
		if w.SensitivityRank {
			c.u32()
		}
		if c.err == nil {
			p.stage = stageClassColumns
		}
	case stageClassColumns:
		if n := int(c.u16()); c.err == nil {
			p.left, p.stage = n, stageClassColumn
			return n == 0
		}
	case stageClassColumn:
		if n := int(c.u16()); c.err == nil {
			p.sub, p.stage = n, stageProperties
			p.left--
			if n == 0 {
				p.stage = stageClassColumn
				return p.left == 0
			}
		}
	case stageProperties:
		if w.SensitivityRank {
			c.u32()
		}
		c.take(4) // label, information type
		if c.err == nil {
			if p.sub--; p.sub == 0 {
				p.stage = stageClassColumn
				return p.left == 0
			}
		}
	}
	return false
}
