// Package tests checks the deployment files in the docker directory, without a container
// engine. It checks the files against their schemas and each other, and runs the stack
// as local processes, with emulated servers in place of SQL Server.
package tests

//go:generate go test -count=1 -v -vet=off -run ^TestGenerated . -update
