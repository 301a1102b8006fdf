// SPDX-License-Identifier: Apache-2.0

package boards

import (
	"encoding/binary"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Linux has no namespace for the wall clock. The boards therefore run builds whose package time adds the seconds in the
// board's file /etc/clock-offset. The monotonic clock is not affected.

const clockOffsetSource = `
var clockOffset = func() *int64 {
	fd, err := syscall.Open("/etc/clock-offset", syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
	if err != nil {
		return new(int64)
	}
	page, err := syscall.Mmap(fd, 0, 8, syscall.PROT_READ, syscall.MAP_SHARED)
	if err != nil {
		panic(err)
	}
	return (*int64)(unsafe.Pointer(&page[0]))
}()
`

// shiftableClockFlag returns the build flag for programs whose wall clock setClock controls.
func shiftableClockFlag(t *testing.T) string {
	original := filepath.Join(mustOutput(t, exec.Command("go", "env", "GOROOT")), "src/time/time.go")
	if strings.HasPrefix(original, mustOutput(t, exec.Command("go", "env", "GOMODCACHE"))) {
		t.Skip("go build -overlay cannot change a toolchain in the module cache; install this version of Go")
	}
	text, err := os.ReadFile(original)
	require.NoError(t, err)
	source := string(text)
	for _, edit := range [][2]string{
		{`_ "unsafe"`, `"syscall"; "unsafe"`},
		{"func Now() Time {\n\tsec, nsec, mono := runtimeNow()", "func Now() Time {\n\tsec, nsec, mono := runtimeNow(); sec += *clockOffset"},
	} {
		require.True(t, strings.Contains(source, edit[0]), "%s lacks %q", original, edit[0])
		source = strings.Replace(source, edit[0], edit[1], 1)
	}
	dir := t.TempDir()
	changed, overlayFile := filepath.Join(dir, "time.go"), filepath.Join(dir, "overlay.json")
	overlay, err := json.Marshal(map[string]any{"Replace": map[string]string{original: changed}})
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(changed, []byte(source+clockOffsetSource), 0o644))
	require.NoError(t, os.WriteFile(overlayFile, overlay, 0o644))
	return "-overlay=" + overlayFile
}

// setClock sets how far the board's wall clock is ahead. It affects the programs that started after the first call.
func (b *board) setClock(t *testing.T, offset time.Duration) {
	f, err := os.OpenFile(filepath.Join(b.diskDir, "etc/clock-offset"), os.O_WRONLY|os.O_CREATE, 0o644)
	require.NoError(t, err)
	require.NoError(t, binary.Write(f, binary.NativeEndian, int64(offset/time.Second)))
	require.NoError(t, f.Close())
}
