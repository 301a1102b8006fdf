// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"debug/buildinfo"
	"debug/elf"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/app/store"
)

// processors are the machines of programs, by what uname -m says.
var processors = map[string]elf.Machine{
	"x86_64": elf.EM_X86_64, "aarch64": elf.EM_AARCH64, "arm64": elf.EM_AARCH64, "armv6l": elf.EM_ARM, "armv7l": elf.EM_ARM,
	"riscv64": elf.EM_RISCV, "ppc64le": elf.EM_PPC64, "s390x": elf.EM_S390,
}

// Programs returns the files that may be the daemon: those given, and those beside this program that are called edgebftd or
// edgebftd-something. This program itself is a daemon, too, and comes last. With names of its own, which no edgebftd knows, it is the only one.
func Programs(given []string, own bool) []string {
	list := slices.Clone(given)
	self, err := os.Executable()
	if err != nil {
		return list
	}
	if own {
		return append(list, self)
	}
	beside, _ := filepath.Glob(filepath.Join(filepath.Dir(self), node.DaemonName+"*")) // the pattern is good
	return append(append(list, beside...), self)
}

// stockCommands begins the import paths of edgebft and edgebftd.
const stockCommands = "github.com/edgebft/edgebft/cmd/"

// rejectStock returns an error if one of the programs is a stock binary, which cannot run an application that another
// program added. Installing it would stop a replica.
func rejectStock(programs []string, application string) error {
	if application == store.PutsName {
		return nil
	}
	for _, path := range programs {
		if info, err := buildinfo.ReadFile(path); err == nil && strings.HasPrefix(info.Path, stockCommands) {
			return exit.Errorf(exit.Usage, "--program: %s is a stock binary and does not contain the application %q; "+
				"pass a build of your own program", path, application)
		}
	}
	return nil
}

// programFor returns the first of the programs that runs on a processor.
func programFor(processor string, programs []string) (string, error) {
	want, known := processors[processor]
	if !known {
		return "", fmt.Errorf("unsupported processor architecture %s", processor)
	}
	for _, path := range programs {
		f, err := elf.Open(path)
		if err != nil {
			continue // no program for Linux
		}
		is, static := f.Machine, f.Section(".interp") == nil
		if f.Close(); is == want && (static || processor == local()) {
			return path, nil
		}
	}
	how := "build one and pass it with --program; for 64-bit ARM boards, run make edge, or in your own module " +
		"CGO_ENABLED=0 GOOS=linux GOARCH=arm64 go build -o FILE ."
	return "", fmt.Errorf("there is no edgebftd for the machine's architecture (%s) among %s: %s", processor, strings.Join(programs, ", "), how)
}

// local returns the processor of this machine as uname -m says it.
func local() string {
	return map[string]string{"amd64": "x86_64", "arm64": "aarch64"}[runtime.GOARCH]
}
