package command

import (
	"reflect"
	"slices"
	"strings"

	"sluice.internal/sluice.git/configs"
)

// configuredFiles returns the paths of all files that cfg names. The second result lists those that
// contain secrets, except keytabs: package keytabs checks their permissions itself.
func configuredFiles(cfg *configs.Config) (all, secrets []string) {
	var visit func(key string, v reflect.Value)
	visit = func(key string, v reflect.Value) {
		switch v = reflect.Indirect(v); v.Kind() {
		case reflect.Struct:
			for i := range v.NumField() {
				if field := v.Type().Field(i); field.IsExported() {
					visit(field.Tag.Get("mapstructure"), v.Field(i))
				}
			}
		case reflect.Slice:
			for i := range v.Len() {
				visit(key, v.Index(i))
			}
		case reflect.String:
			if v.String() == "" || key != "file" && !strings.HasSuffix(key, "_file") {
				return
			}
			all = append(all, v.String())
			is := func(suffix string) bool { return strings.HasSuffix(key, suffix) }
			// Without a key file, the certificate is a .pfx file, which contains the key.
			onlyCertificate := key == "cert_file" && cfg.TLS.KeyFile != ""
			exempt := key == "file" || is("ca_file") || is("crl_file") || is("keytab_file")
			if !exempt && !onlyCertificate {
				secrets = append(secrets, v.String())
			}
		}
	}
	visit("", reflect.ValueOf(cfg))
	slices.Sort(all)
	slices.Sort(secrets)
	return slices.Compact(all), slices.Compact(secrets)
}
