package command

import "runtime"

const onWindows = runtime.GOOS == "windows"

// byPlatform returns the text for the current operating system.
func byPlatform(unix, windows string) string {
	if onWindows {
		return windows
	}
	return unix
}

// doubleClickHelp is shown if Explorer has started the program.
const doubleClickHelp = `Sluice is a command-line program. Open Command Prompt or PowerShell in this
folder, and run one of these commands:

  .\sluice demo    Try Sluice with emulated servers
  .\sluice help    List all commands

docs\install.md explains how to install Sluice as a service.
`
