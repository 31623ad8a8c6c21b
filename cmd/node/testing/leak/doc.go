// Package leak contains the leak oracle, which compares the responses that clients get through a
// few shared backends with those on direct connections. It consists only of tests;
// scripts/leak/README.md describes them and their longer runs.
package leak
