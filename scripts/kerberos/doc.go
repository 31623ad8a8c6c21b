// Package kerberos tests Windows Authentication end to end: real drivers and MIT's
// GSS-API as clients, the sluice binary, a Samba domain controller, and emulated
// servers that verify tickets with MIT's GSS-API. `make program` runs the tests.
package kerberos
