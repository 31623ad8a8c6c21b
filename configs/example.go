package configs

import _ "embed"

// ProxyExample is a commented proxy.yaml that changes no default. It is embedded from the example
// directory, because users put passwords into the copy beside this file, and those must never reach
// a binary, image or package.
//
//go:generate cp proxy.yaml buckets.yaml example/
//go:embed example/proxy.yaml
var ProxyExample []byte
