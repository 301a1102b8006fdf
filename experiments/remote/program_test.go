// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"os"
	"path/filepath"
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"
)

// Each machine gets the binary that matches its processor.
func TestProgramFor(t *testing.T) {
	dir := t.TempDir()
	var list []string
	add := func(name string, data []byte) string {
		path := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(path, data, 0o755))
		list = append(list, path)
		return path
	}
	program := func(machine elf.Machine) []byte {
		h := elf.Header64{Type: uint16(elf.ET_EXEC), Machine: uint16(machine), Version: uint32(elf.EV_CURRENT), Ehsize: 64}
		copy(h.Ident[:], elf.ELFMAG)
		h.Ident[elf.EI_CLASS], h.Ident[elf.EI_DATA], h.Ident[elf.EI_VERSION] = byte(elf.ELFCLASS64), byte(elf.ELFDATA2LSB), byte(elf.EV_CURRENT)
		var b bytes.Buffer
		require.NoError(t, binary.Write(&b, binary.LittleEndian, &h))
		return b.Bytes()
	}
	add("notes", []byte("no program"))
	pc := add("edgebftd", program(elf.EM_X86_64))
	board := add("edgebftd-arm64", program(elf.EM_AARCH64))
	arm := add("edgebftd-arm", program(elf.EM_ARM))
	for processor, want := range map[string]string{"x86_64": pc, "aarch64": board, "armv6l": arm, "armv8l": arm} {
		got, err := programFor(processor, list)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	_, err := programFor("riscv64", list)
	require.ErrorContains(t, err, "no edgebftd for the machine's architecture (riscv64)")
	_, err = programFor("z80", list)
	require.ErrorContains(t, err, "unsupported processor")
}

func TestARMv6RejectsProgramsForARMv7(t *testing.T) {
	for goarm, want := range map[string]bool{"6": false, "7": true, "7,softfloat": true} {
		info := &debug.BuildInfo{Settings: []debug.BuildSetting{{Key: "GOARM", Value: goarm}}}
		require.Equal(t, want, needsNewerARM("armv6l", info), goarm)
		require.False(t, needsNewerARM("armv7l", info), goarm)
	}
	_, err := programFor("armv6l", nil)
	require.ErrorContains(t, err, "GOARCH=arm GOARM=6 go build")
}
