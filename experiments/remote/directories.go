// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"cmp"
	"context"
	_ "embed"
	"fmt"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/internal/base/disk"
)

var (
	//go:embed script/directory.sh
	directoryScript string
	//go:embed script/scratch.sh
	scratchScript string
)

// testedDirectory is the result of testing a directory on a machine.
type testedDirectory struct {
	path                 string
	writable, executable bool
	freeKB               int64 // kB
	fileSystemType       int64 // magic number of statfs
}

// parseDirectory parses a line of directoryScript.
func parseDirectory(line string) (d testedDirectory) {
	if fields := strings.SplitN(line, " ", 4); len(fields) == 4 {
		d.writable, d.executable, d.path = fields[0] != "read-only", fields[0] == "ok", fields[3]
		d.freeKB, _ = strconv.ParseInt(fields[1], 10, 64)
		d.fileSystemType, _ = strconv.ParseInt(fields[2], 16, 64)
	}
	return d
}

// whyUnsuitable returns the reason why the directory cannot hold data or programs of the given size in kB, or "" if
// it can.
func (d testedDirectory) whyUnsuitable(need int64, programs bool) string {
	switch {
	case d.freeKB < need:
		return fmt.Sprintf("%s has %d MB free, but %d MB are needed", d.path, d.freeKB>>10, (need+1023)>>10)
	case !d.writable:
		return d.path + " is not writable"
	case programs && !d.executable:
		return d.path + " does not allow programs (mount option noexec)"
	}
	return ""
}

// storageRank orders directories by their suitability for measurements: first local disks, then RAM disks, then network
// file systems.
func (d testedDirectory) storageRank() int {
	switch disk.FileSystemName(d.fileSystemType) {
	case "tmpfs", "ramfs":
		return 1
	case "nfs", "fuse":
		return 2
	}
	return 0
}

// chooseScratchDir selects the directory in which experiments keep their files. It returns a problem if no directory is
// suitable.
func (f *Found) chooseScratchDir() []string {
	var faults []string
	byRank := func(a, b testedDirectory) int { return cmp.Compare(a.storageRank(), b.storageRank()) }
	for _, d := range slices.SortedStableFunc(slices.Values(f.directories), byRank) {
		fault := d.whyUnsuitable(minFreeKB, true)
		if fault == "" {
			f.scratchDir = d
			return nil
		}
		faults = append(faults, fault)
	}
	return []string{"no directory is usable: " + strings.Join(faults, "; ") +
		". Free or remount one of them, or set TMPDIR in the remote account"}
}

// scratchDirWarning explains why experiments do not use the default directory, or returns "".
func (f *Found) scratchDirWarning() string {
	if f.scratchDir.path == "" || f.scratchDir == f.directories[0] {
		return ""
	}
	return fmt.Sprintf("using %s (%s), because %s", f.scratchDir.path,
		cmp.Or(disk.FileSystemName(f.scratchDir.fileSystemType), "unknown file system"),
		f.directories[0].whyUnsuitable(minFreeKB, true))
}

// installDirProblems checks the directories that the machine's service is installed into.
func (m *machine) installDirProblems(ctx context.Context) (list []string) {
	info, err := os.Stat(m.localProgramPath)
	if err != nil {
		return nil // without a binary, nothing will be installed
	}
	program := m.installedProgramPath()
	for _, d := range m.Found.directories {
		var fault string
		isState := strings.HasPrefix(d.path, path.Dir(stateDir))
		switch {
		case m.Found.rootAccess == "": // experiments install nothing
		case isState || d.path == path.Dir(unitFile):
			fault = d.whyUnsuitable(0, false)
		case strings.HasPrefix(program, d.path+"/"):
			fault = d.whyUnsuitable(info.Size()>>10, true)
		}
		// Ignore problems with the binary's directory if the binary is already installed, because operators may make the
		// system read-only after the installation.
		if fault != "" && (isState || !m.hasCurrentProgram(ctx)) {
			list = append(list, fault+"; free space there, or remount its file system with the options rw,exec"+
				m.exclusionAdvice())
		}
	}
	return list
}

// installedProgramPath returns the path of the service's binary on the machine.
func (m *machine) installedProgramPath() string {
	switch {
	case m.Portal != "":
		return portalProgram
	case m.Gateway != "":
		return gatewayProgram
	case m.Follower != "":
		return followerProgram
	}
	return programFile
}

// hasCurrentProgram reports whether the current binary is already installed.
func (m *machine) hasCurrentProgram(ctx context.Context) bool {
	files, err := loadFiles([]file{{path: m.installedProgramPath(), sourcePath: m.localProgramPath, isLarge: true}})
	if err == nil {
		err = m.withLoginTimeout(ctx, func(ctx context.Context) (err error) {
			files, _, err = m.findChangedFiles(ctx, files)
			return err
		})
	}
	return err == nil && len(files) == 0
}
