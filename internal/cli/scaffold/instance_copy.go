// SPDX-License-Identifier: Apache-2.0

package scaffold

import (
	"bytes"
	"fmt"
	"go/format"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"text/template"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/base/strict"
)

// CopyableInstances are the values of --from. Each value names three things: a package below abstract/, an instance
// kind, and a protocol.
var CopyableInstances = []string{"chain", "quorum", "zlight"}

var (
	// internalImportPattern matches the import paths that another module cannot use.
	internalImportPattern = regexp.MustCompile(regexp.QuoteMeta(modulePath) + `/(internal/[\w/]+)`)
	// goGeneratePattern matches the go:generate line for msgp, which works only with this repository's tools module.
	goGeneratePattern = regexp.MustCompile(`(?m)^//go:generate go tool .*$`)
)

// useCopiedInstance replaces the template's own instance with a copy of o.sourceInstance.
func useCopiedInstance(t *moduleTemplate, sources fs.FS, o moduleOptions) error {
	if !slices.Contains(CopyableInstances, o.sourceInstance) {
		return exit.Errorf(exit.Usage, "--from: %q is not an instance that can be copied%s",
			o.sourceInstance, strict.Suggest(o.sourceInstance, CopyableInstances))
	}
	original, err := catalog.Protocols().Lookup(o.sourceInstance)
	if err != nil {
		return err
	}
	t.summary = fmt.Sprintf("the instance %s in %s/%[2]s.go", o.name, o.sourceInstance)
	t.omittedFiles = []string{"instance.go.txt", "messages.go.txt", "messages_gen.go.txt"}
	t.verbatimFiles = map[string][]byte{}

	files, err := template.ParseFS(templates, "templates/copy/*")
	if err != nil {
		return err
	}
	values := map[string]any{
		"Name": o.name, "Module": o.importPath(), "From": o.sourceInstance, "Share": original.Throughput,
	}
	for _, file := range files.Templates() {
		var text bytes.Buffer
		if err := file.Execute(&text, values); err != nil {
			return err
		}
		t.verbatimFiles[strings.TrimSuffix(file.Name(), ".txt")] = text.Bytes()
	}
	return copyPackage(t.verbatimFiles, sources, "abstract/"+o.sourceInstance, o.importPath())
}

// copyPackage adds a package's sources to the map "files", together with the internal packages that it imports or runs.
// It omits tests and injected bugs, and changes only import paths and go:generate lines.
func copyPackage(files map[string][]byte, sources fs.FS, dir, module string) error {
	entries, err := fs.ReadDir(sources, dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		source := path.Join(dir, e.Name())
		target := strings.TrimPrefix(source, "abstract/")
		if e.IsDir() || strings.HasSuffix(source, "_test.go") || e.Name() == "zoo.go" || files[target] != nil {
			continue
		}
		text, err := fs.ReadFile(sources, source)
		if err != nil {
			return err
		}
		copied := internalImportPattern.ReplaceAll(text, []byte(module+"/$1"))
		copied = goGeneratePattern.ReplaceAll(copied, []byte("//go:generate go run "+modulePath+"/cmd/codecgen"))
		if files[target], err = format.Source(copied); err != nil { // sorts the imports
			return err
		}
		for _, m := range internalImportPattern.FindAllSubmatch(text, -1) {
			if err := copyPackage(files, sources, string(m[1]), module); err != nil {
				return err
			}
		}
	}
	return nil
}
