// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"debug/buildinfo"
	"debug/elf"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/app/kvstore"
	"github.com/edgebft/edgebft/internal/base/hidden"
)

// buildTarget is the architecture of the binaries that a processor can run.
type buildTarget struct {
	elfMachine elf.Machine
	goarch     string
}

// targetsByProcessor maps the output of "uname -m" to build targets. A 64-bit kernel runs a static 64-bit program even
// if its user space has 32 bits, as is common with Raspberry Pi OS.
var targetsByProcessor = map[string]buildTarget{
	"x86_64": {elf.EM_X86_64, "amd64"}, "aarch64": {elf.EM_AARCH64, "arm64"}, "arm64": {elf.EM_AARCH64, "arm64"},
	"armv6l": {elf.EM_ARM, "arm"}, "armv7l": {elf.EM_ARM, "arm"}, "armv8l": {elf.EM_ARM, "arm"},
	"riscv64": {elf.EM_RISCV, "riscv64"}, "ppc64le": {elf.EM_PPC64, "ppc64le"}, "s390x": {elf.EM_S390, "s390x"},
}

// Programs returns the candidate daemon binaries in order of preference: the given files, the files edgebftd and
// edgebftd-* next to this program, and this program itself, which can act as the daemon. The parameter "own" is true if
// this program has extensions that edgebftd lacks. The edgebftd files are then omitted.
func Programs(given []string, own bool) []string {
	list := slices.Clone(given)
	self, err := os.Executable()
	if err != nil {
		return list
	}
	if resolved, err := filepath.EvalSymlinks(self); err == nil { // macOS returns the link in PATH
		self = resolved
	}
	if own {
		return append(list, self)
	}
	beside, _ := hidden.Glob(filepath.Dir(self), node.DaemonName+"*") // the pattern is valid
	return append(append(list, beside...), self)
}

// stockCommandPrefix is the common prefix of the import paths of edgebft and edgebftd.
const stockCommandPrefix = "github.com/edgebft/edgebft/cmd/"

// rejectStockBinaries returns an error if one of the programs is an unextended edgebft or edgebftd. Such a binary
// cannot run a custom application, so installing it would stop a replica.
func rejectStockBinaries(programs []string, application string) error {
	if application == kvstore.PutsName {
		return nil
	}
	for _, path := range programs {
		if info, err := buildinfo.ReadFile(path); err == nil && strings.HasPrefix(info.Path, stockCommandPrefix) {
			return exit.Errorf(exit.Usage, "--program: %s is a stock binary and does not contain the application %q; "+
				"pass a build of your own program", path, application)
		}
	}
	return nil
}

// programFor returns the first of the programs that runs on a processor.
func programFor(processor string, programs []string) (string, error) {
	want, known := targetsByProcessor[processor]
	if !known {
		return "", fmt.Errorf("unsupported processor architecture %s", processor)
	}
	for _, path := range programs {
		f, err := elf.Open(path)
		if err != nil {
			continue // not a Linux binary
		}
		is, static := f.Machine, f.Section(".interp") == nil
		if f.Close(); is != want.elfMachine || !static && want.goarch != runtime.GOARCH {
			continue
		}
		if info, err := buildinfo.ReadFile(path); err != nil || !needsNewerARM(processor, info) {
			return path, nil
		}
	}
	env := "GOARCH=" + want.goarch
	if want.goarch == "arm" {
		env += " GOARM=6"
	}
	return "", fmt.Errorf("found no edgebftd for the machine's architecture (%s) among %s: build one and pass it "+
		"with --program: CGO_ENABLED=0 GOOS=linux %s go build -o FILE ./cmd/edgebftd (or your own main package)",
		processor, strings.Join(programs, ", "), env)
}

// needsNewerARM reports whether a program was built for ARMv7, which is Go's default, but the processor is an ARMv6.
func needsNewerARM(processor string, info *buildinfo.BuildInfo) bool {
	return processor == "armv6l" && slices.ContainsFunc(info.Settings, func(s debug.BuildSetting) bool {
		return s.Key == "GOARM" && strings.HasPrefix(s.Value, "7")
	})
}
