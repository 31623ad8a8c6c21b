package tsql

import (
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"io"
)

// maxDecompressed is the maximum size of a DECOMPRESS result, in bytes.
const maxDecompressed = 64 << 20

// compressionFuncs adds COMPRESS and DECOMPRESS, which use gzip, and CRYPT_GEN_RANDOM.
func compressionFuncs(m map[string]scalarFunc) {
	whole := fixed(typ{kind: kVarBinary, size: maxSize})
	m["COMPRESS"] = scalarFunc{1, 1, "a", whole, false, false, false, func(_ *ectx, v []Value, t []typ) (Value, error) {
		data, err := convert(v[0], t[0], typ{kind: kVarBinary, size: maxSize}, convOpts{})
		if err != nil {
			return nil, err
		}
		var b bytes.Buffer
		w := gzip.NewWriter(&b)
		if _, err := w.Write(data.([]byte)); err != nil { //nolint:forcetypeassert // convert returns []byte here
			return nil, err
		}
		err = w.Close()
		return b.Bytes(), err
	}}
	m["DECOMPRESS"] = scalarFunc{1, 1, "a", whole, false, false, false, func(_ *ectx, v []Value, _ []typ) (Value, error) {
		data, _ := v[0].([]byte)
		r, err := gzip.NewReader(bytes.NewReader(data))
		var out []byte
		if err == nil {
			out, err = io.ReadAll(io.LimitReader(r, maxDecompressed+1))
		}
		if err != nil || len(out) > maxDecompressed {
			return nil, errf(50000, "The data is corrupted: it cannot be decompressed.")
		}
		return out, nil
	}}
	m["CRYPT_GEN_RANDOM"] = scalarFunc{1, 2, "a", fixed(typ{kind: kVarBinary, size: 8000}), false, false, true, func(_ *ectx, v []Value, _ []typ) (Value, error) {
		n := num(v[0])
		if n < 1 || n > 8000 {
			return nil, nil
		}
		b := make([]byte, n)
		_, err := rand.Read(b)
		return b, err
	}}
}
