// SPDX-License-Identifier: Apache-2.0

// Package remotesh builds command lines that run POSIX shell scripts on a remote machine, whichever login shell that
// machine uses. It also separates a script's output from the output of login scripts.
package remotesh

import (
	"bufio"
	"fmt"
	"strings"
	"sync/atomic"
)

// outputMarker is printed to standard output and standard error before a script runs. It separates the script's output
// from the output of login scripts.
const outputMarker = "edgebft-output"

// prologue runs before every script. It resets the remote account's locale, environment variables and umask, which
// could change the behaviour of standard tools.
const prologue = "export LC_ALL=C; unset LANGUAGE CDPATH GZIP TAR_OPTIONS; umask 022\n" +
	"echo " + outputMarker + "; echo " + outputMarker + " >&2\n"

// Command returns one line that runs a script with arguments in sh, as root if sudo is set. The line has the same
// meaning in Bourne shells, C shells and fish. The script's standard input stays free for data.
func Command(script string, sudo bool, args ...string) string {
	var text, command strings.Builder
	text.WriteString(prologue + "set --")
	for _, arg := range args {
		text.WriteString(" \\\n'" + strings.ReplaceAll(arg, "'", `'\''`) + "'")
	}
	text.WriteString("\n" + script)
	if command.WriteString("exec "); sudo {
		command.WriteString("sudo -n ")
	}
	command.WriteString(`sh -c 'eval "$(printf %b "$@")"' sh`)
	for line := range strings.Lines(text.String()) { // csh limits the length of a word
		command.WriteString(" '" + escape(line) + "'")
	}
	return command.String()
}

// escape replaces every byte that is special inside single quotes in some shell. The replacement is an escape sequence
// for printf's %b.
func escape(text string) string {
	var out strings.Builder
	for _, b := range []byte(text) {
		if b < ' ' || b > '~' || b == '\'' || b == '\\' || b == '!' {
			fmt.Fprintf(&out, `\0%03o`, b)
		} else {
			out.WriteByte(b)
		}
	}
	return out.String()
}

// Output strips the output of login scripts from text, and returns the script's own output. If the script did not
// start, it returns all of text.
func Output(text string) string {
	if _, after, started := strings.Cut(text, outputMarker+"\n"); started {
		return after
	}
	return text
}

// Buffer collects the output of a command.
type Buffer struct {
	// Started is set when the script starts.
	Started *atomic.Bool
	text    strings.Builder
}

// Write implements io.Writer.
func (b *Buffer) Write(p []byte) (int, error) {
	if b.text.Write(p); !b.Started.Load() && strings.Contains(b.text.String(), outputMarker) {
		b.Started.Store(true)
	}
	return len(p), nil
}

// String returns the script's own output, without the output of login scripts; see [Output].
func (b *Buffer) String() string { return Output(b.text.String()) }

// SkipLogin discards the output of login scripts from r. It stops before the first byte of the script's own output, or
// at a read error.
func SkipLogin(r *bufio.Reader) {
	for {
		if line, err := r.ReadString('\n'); err != nil || strings.HasSuffix(line, outputMarker+"\n") {
			return
		}
	}
}
