// Package configs holds the configuration of a node: its types, their defaults,
// how they are read, and what makes them valid.
//
// Values come from four sources, each overriding the one before: the defaults, the YAML files in
// the order given, environment variables that begin with SLUICE_, and command-line flags. [Load]
// reads them all and reports every problem in one [Error], each with its location, key, value and
// the expected value. Unknown keys are errors too.
//
// Secrets have the type [Secret], which prints as a mask whatever verb or
// encoder is used, so a Config may be logged or dumped.
//
// docs/reference/configuration.md is written by [WriteReference]: the tables come from the
// struct tags and from doc_meanings.go, the text between them from
// doc_reference.md. After a change run go generate ./configs.
//
// It may import no other folder.
package configs

//go:generate sh -c "go run sluice.internal/sluice.git/cmd/node config-doc > ../docs/reference/configuration.md"
