// Package winsock has the Windows socket calls that package net lacks. It is empty on other systems.
package winsock
