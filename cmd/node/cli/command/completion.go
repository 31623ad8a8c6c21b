package command

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"
)

var errShell = errors.New("specify a shell: bash, zsh, fish or powershell")

// completionCommand replaces cobra's built-in command, which succeeds without printing a script if
// the shell is missing or unknown.
func completionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "completion bash|zsh|fish|powershell",
		Short: "Generate a completion script for bash, zsh, fish or PowerShell",
		Long: `Print a script that completes the commands and flags of sluice. The Debian and
Red Hat packages already install it for bash, zsh and fish.

To install it yourself, add the line for your shell to its startup file, then
start a new shell. To try it in the current shell, run the same line.

  bash, in ~/.bashrc:
    eval "$(sluice completion bash)"

  zsh, in ~/.zshrc, after compinit:
    source <(sluice completion zsh)

  fish, in ~/.config/fish/config.fish:
    sluice completion fish | source

  PowerShell, in $PROFILE:
    sluice completion powershell | Out-String | Invoke-Expression`,
		ValidArgs: []cobra.Completion{"bash", "zsh", "fish", "powershell"},
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) != 1 {
				return errShell
			}
			return writeCompletion(c.Root(), args[0], c.OutOrStdout())
		},
	}
}

func writeCompletion(root *cobra.Command, shell string, w io.Writer) error {
	switch shell {
	case "bash":
		if err := root.GenBashCompletionV2(w, true); err != nil {
			return err
		}
		_, err := io.WriteString(w, bashFallback)
		return err
	case "zsh":
		return root.GenZshCompletion(w)
	case "fish":
		return root.GenFishCompletion(w, true)
	case "powershell":
		return root.GenPowerShellCompletionWithDesc(w)
	}
	return fmt.Errorf("%q: %w", shell, errShell)
}

// bashFallback makes cobra's completion script work without the bash-completion package, which many
// servers and containers lack. It redefines the function that depends on that package.
const bashFallback = `
__sluice_init_completion()
{
    COMPREPLY=()
    if declare -F _get_comp_words_by_ref >/dev/null; then
        _get_comp_words_by_ref "$@" cur prev words cword
    else
        words=("${COMP_WORDS[@]}") cword=$COMP_CWORD
        cur=${words[cword]} prev=${words[cword-1]}
    fi
}
`
