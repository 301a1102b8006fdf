// SPDX-License-Identifier: Apache-2.0

package lint

import (
	"bytes"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCSVWritersAndHTTPServersAreSafe(t *testing.T) {
	root, rawCSV := os.DirFS("../../.."), regexp.MustCompile(`\bcsv\.NewWriter\(`)
	server := regexp.MustCompile(`http\.(Server\{|Serve(TLS)?\(|ListenAndServe)`)
	require.NoError(t, fs.WalkDir(root, ".", func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && path != "." && (d.Name()[0] == '.' || d.Name() == "vendor") {
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		b, err := fs.ReadFile(root, path)
		if d.Name() != "safecsv.go" && bytes.Contains(b, []byte(`"encoding/csv"`)) && rawCSV.Match(b) {
			t.Errorf("%s writes CSV without escaping formulas: use internal/base/safecsv", path)
		}
		if server.Match(b) && !bytes.Contains(b, []byte("ReadTimeout:")) {
			t.Errorf("%s serves HTTP without a read timeout: use internal/base/httpserver", path)
		}
		return err
	}))
}
