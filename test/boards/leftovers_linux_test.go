// SPDX-License-Identifier: Apache-2.0

package boards

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// listFiles omits the files that a running replica, the login shell and sudo write.
const listFiles = `find / /dev/shm -xdev \( -path /usr -o -path /var/lib/private/edgebft/node/data -o -name fish \
	-o -path /var/lib/sudo \) -prune -o -type d -print -o -printf '%p %s %T@\n'`

const listProcesses = `exec ps -N -p $$ -o comm= -o pid=`

// list returns the lines that a script prints on all boards, each with the board's name.
func (s *site) list(t *testing.T, script string) (lines []string) {
	for _, b := range s.boards {
		for line := range strings.Lines(b.root(t, script)) {
			lines = append(lines, b.name+": "+strings.Join(strings.Fields(line), " "))
		}
	}
	return lines
}

func without(list, known []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(line string) bool { return slices.Contains(known, line) })
}

// leavesNothing checks that f adds no process and changes no file on any board, except in the controller's outputs.
func (s *site) leavesNothing(t *testing.T, f func(), outputs ...string) {
	t.Helper()
	const services = "systemctl show -p MainPID edgebft"
	files, processes, replicas := s.list(t, listFiles), s.list(t, listProcesses), s.list(t, services)
	f()
	after := s.list(t, listFiles)
	for _, dir := range outputs {
		after = slices.DeleteFunc(after, func(line string) bool {
			return strings.HasPrefix(line, s.controller.name+": /home/pi/"+dir)
		})
	}
	assert.Empty(t, without(after, files), "new or changed files")
	assert.Empty(t, without(files, after), "deleted or changed files")
	assert.Equal(t, replicas, s.list(t, services), "the replicas' processes")
	for _, process := range without(s.list(t, listProcesses), processes) {
		assert.Contains(t, process, ": sshd", "only a server that is closing its connection may outlive the command")
	}
	testenv.Eventually(t, "all connections are closed", func() bool {
		return len(without(s.list(t, listProcesses), processes)) == 0
	})
}
