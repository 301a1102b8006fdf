// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/base/hidden"
	"github.com/edgebft/edgebft/internal/cli/command"
)

// templates has a directory for each kind of module. The template for a crash-tolerant protocol is the same as the
// Example in package netsim.
//
//go:embed templates
var templates embed.FS

// modulePath is the import path of this module.
const modulePath = "github.com/edgebft/edgebft"

// minGoVersion is the Go version that edgebft, and therefore every generated module, requires.
const minGoVersion = "1.27.0"

// toolchain is the Go release that an older go command downloads for a generated module.
const toolchain = "go1.27.5"

type moduleOptions struct {
	name, dir      string
	byzantine      bool
	sourceInstance string // the built-in instance to copy, if any
	// edgebftSource is a version, or the directory of a clone; "" stands for the version of this program.
	edgebftSource string
}

func (o *moduleOptions) importPath() string { return "example.org/" + o.name }

func (o *moduleOptions) addSourceFlag(cmd *cobra.Command) {
	cmd.Flags().StringVar(&o.edgebftSource, "edgebft", "",
		"edgebft version to depend on, or the directory of a clone (default: this binary's source)")
}

// moduleTemplate describes one kind of generated module.
type moduleTemplate struct {
	// kind is the subcommand of "new".
	kind string
	// files holds the template files. Copying removes the suffix .txt, and replaces the word "example" with the module's
	// name.
	files fs.FS
	// omittedFiles lists the files that are not copied.
	omittedFiles []string
	// verbatimFiles maps file names to contents that are written unchanged. These files replace template files of the
	// same name.
	verbatimFiles map[string][]byte
	// generatesCodecs is set if the module generates message codecs.
	generatesCodecs bool
	// summary completes the sentence "DIR: a module with".
	summary string
	// nextCommands lists the commands to run after the build.
	nextCommands []string
}

// checkProtocolName returns an error if a program cannot register a protocol with the given name.
func checkProtocolName(c *command.Env, name string) error {
	extended := catalog.Own{}
	if c.Extensions != nil {
		extended = *c.Extensions
	}
	e, err := catalog.Protocols().Lookup("pbft") // copy a complete entry: NewRegistry panics on a bare name
	if err != nil {
		return err
	}
	candidate := *e
	candidate.Name = name
	extended.Protocols = append(extended.Protocols[:len(extended.Protocols):len(extended.Protocols)], candidate)
	if err := extended.Check(); err != nil {
		return exit.Wrap(exit.Usage, err)
	}
	return nil
}

// writeProtocolModule writes a module with a protocol named o.name, and prints the next steps.
func writeProtocolModule(c *command.Env, o moduleOptions) error {
	err := checkProtocolName(c, o.name)
	if err != nil {
		return err
	}
	run, dir := "./"+o.name, "templates/crash"
	t := moduleTemplate{
		kind: "protocol", generatesCodecs: o.byzantine, summary: "the protocol " + o.name + " in protocol.go",
		nextCommands: []string{run + " sim --protocol " + o.name, run + " check --protocol " + o.name + " --seeds 10000"},
	}
	if o.byzantine {
		dir, t.nextCommands = "templates/byzantine", append(t.nextCommands, run+" sweep suite.yaml")
	}
	if t.files, err = fs.Sub(templates, dir); err != nil {
		return err
	}
	return writeModule(c, o, t)
}

// writeModule writes a module from a template, and prints the next steps. The caller has checked the name.
func writeModule(c *command.Env, o moduleOptions, t moduleTemplate) error {
	files, tidy, err := moduleFiles(o, t)
	if err != nil {
		return err
	}
	if err := os.Mkdir(o.dir, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return exit.Wrap(exit.Usage, err)
	}
	if entries, err := hidden.ReadDir(o.dir); err != nil || len(entries) > 0 {
		return exit.Errorf(exit.Usage, "%s is not an empty directory; choose another: edgebft new %s %s DIR", o.dir, t.kind, o.name)
	}
	for name, text := range files {
		file := filepath.Join(o.dir, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(file, text, 0o644); err != nil {
			return err
		}
	}
	next := []string{"cd " + o.dir}
	if tidy {
		next = append(next, "go mod tidy")
	}
	next = append(append(next, "go build ."), t.nextCommands...)
	if c.JSON {
		b, err := json.MarshalIndent(struct {
			Dir  string   `json:"dir"`
			Next []string `json:"next"`
		}{o.dir, next}, "", "  ")
		if err != nil {
			return err
		}
		_, err = c.Out.Write(append(b, '\n'))
		return err
	}
	_, err = fmt.Fprintf(c.Out, "%s: a module with %s\nnext:\n  %s\n", o.dir, t.summary, strings.Join(next, "\n  "))
	return err
}

// moduleFiles returns the generated module's files by name. The result tidy reports whether the go command still has to
// look up the required modules.
func moduleFiles(o moduleOptions, t moduleTemplate) (files map[string][]byte, tidy bool, err error) {
	source := o.edgebftSource
	if source == "" {
		source = findEdgebftSource()
	}
	head := fmt.Sprintf("module %s\n\ngo %s\n\ntoolchain %s\n\n", o.importPath(), minGoVersion, toolchain)
	if t.generatesCodecs { // so that "go mod tidy" keeps the generator's dependencies
		head += "tool " + modulePath + "/cmd/codecgen\n\n"
	}
	files = map[string][]byte{}
	switch {
	case source == "":
		return nil, false, exit.Errorf(exit.Usage, "cannot determine this binary's source version; pass an edgebft version or the directory of a clone: edgebft new %s %s --edgebft DIR", t.kind, o.name)
	case versionPattern.MatchString(source):
		files["go.mod"], tidy = fmt.Appendf(nil, "%srequire %s %s\n", head, modulePath, source), true
	default:
		if source, err = filepath.Abs(source); err != nil {
			return nil, false, err
		}
		mod, sum, err := readCloneModFiles(source)
		if err != nil {
			return nil, false, exit.Errorf(exit.Usage, "%v; pass an edgebft version or the directory of a clone: edgebft new %s %s --edgebft DIR", err, t.kind, o.name)
		}
		if strings.ContainsAny(source, " \"'`()[]{},") {
			source = strconv.Quote(source)
		}
		text := fmt.Sprintf("%sreplace %s => %s\n\nrequire (\n\t%s v0.0.0\n", head, modulePath, source, modulePath)
		for _, m := range requirementPattern.FindAllStringSubmatch(string(mod), -1) {
			text += "\t" + m[1] + " // indirect\n"
		}
		files["go.mod"], files["go.sum"] = []byte(text+")\n"), sum
	}
	err = fs.WalkDir(t.files, ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		if slices.Contains(t.omittedFiles, name) {
			return nil
		}
		text, err := fs.ReadFile(t.files, name)
		files[strings.TrimSuffix(name, ".txt")] = placeholderNamePattern.ReplaceAll(text, []byte(o.name))
		return err
	})
	maps.Copy(files, t.verbatimFiles)
	return files, tidy, err
}

var (
	placeholderNamePattern   = regexp.MustCompile(`\bexample\b`)
	unreleasedVersionPattern = regexp.MustCompile(`[-.][0-9]{14}-[0-9a-f]{12}|\+dirty`)
	versionPattern           = regexp.MustCompile(`^v[0-9]+\.[0-9]+\.[0-9]+`)
	// requirementPattern matches the module path and version of a requirement in go.mod.
	requirementPattern = regexp.MustCompile(`(?m)^\t([^\s/]+\.[^\s]+ v[^\s]+)`)
)

// readCloneModFiles reads go.mod and go.sum from dir, which must be a clone of edgebft.
func readCloneModFiles(dir string) (mod, sum []byte, err error) {
	if mod, err = os.ReadFile(filepath.Join(dir, "go.mod")); err != nil {
		return nil, nil, err
	}
	if !strings.HasPrefix(string(mod), "module "+modulePath+"\n") {
		return nil, nil, fmt.Errorf("%s is not a clone of edgebft", dir)
	}
	sum, err = os.ReadFile(filepath.Join(dir, "go.sum"))
	return mod, sum, err
}

// findEdgebftSource returns the edgebft dependency for a generated module: the published edgebft version that this
// binary was built with, or a local source directory. It returns "" if it finds neither.
func findEdgebftSource() string {
	if b, ok := debug.ReadBuildInfo(); ok {
		for _, m := range append(b.Deps, &b.Main) {
			for m.Replace != nil {
				m = m.Replace
			}
			if m.Path == modulePath && isPublished(m) {
				return m.Version
			}
			if filepath.IsAbs(m.Path) && isClone(m.Path) {
				return m.Path
			}
		}
	}
	if _, file, _, ok := runtime.Caller(0); ok {
		if dir := filepath.Join(filepath.Dir(file), "..", "..", ".."); filepath.IsAbs(file) && isClone(dir) {
			return dir
		}
	}
	if isClone(".") {
		return "."
	}
	program, _ := os.Executable()
	return packagedSourceDir(program)
}

// packagedSourceDir returns the source directory of the archive or Debian package that contains the given executable,
// or "".
func packagedSourceDir(program string) string {
	program, err := filepath.EvalSymlinks(program)
	for _, relative := range []string{"../src", "../../src/edgebft"} {
		if dir := filepath.Join(filepath.Dir(program), relative); err == nil && isClone(dir) {
			return dir
		}
	}
	return ""
}

// isPublished reports whether the go command can download a module version. That is the case if the version was
// downloaded before, or is a release. A binary built in a clone also has a version, but its commit may exist only in
// that clone.
func isPublished(m *debug.Module) bool {
	return m.Sum != "" || versionPattern.MatchString(m.Version) && !unreleasedVersionPattern.MatchString(m.Version)
}

func isClone(dir string) bool {
	_, _, err := readCloneModFiles(dir)
	return err == nil
}
