// SPDX-License-Identifier: Apache-2.0

package deviceadmin

import (
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/edgebft/edgebft/internal/base/csvtable"
)

// maxTableBytes limits the size of a CSV file. It suffices for a million devices with the longest names.
const maxTableBytes = 128 << 20

// Row is a device's name and key as the operator entered them.
type Row struct {
	Name, Key string

	file string // empty if the row comes from command-line flags
	line int
}

func (r Row) wrapWithPosition(err error) error {
	if r.file == "" {
		return err
	}
	return fmt.Errorf("%s:%d: %w", r.file, r.line, err)
}

// ReadTable reads a CSV file with the columns "name" and "key". If needBoth is false, either column suffices.
func ReadTable(path string, needBoth bool) (rows []Row, err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxTableBytes+1))
	if err != nil {
		return nil, err
	} else if len(data) > maxTableBytes {
		return nil, fmt.Errorf("%s exceeds the limit of %d MiB; split it", path, maxTableBytes>>20)
	}
	name, key := 0, 1 // csvtable treats the column with index 0 as mandatory
	if !needBoth && csvtable.CountColumns(data, "name") == 0 {
		name, key = 1, 0
	}
	var columns [2]csvtable.Column
	columns[name].Name, columns[key].Name = "name", "key"
	table, err := csvtable.NewReader(path, data, columns[:]...)
	if err != nil {
		return nil, err
	}
	if needBoth && table.Position(key) == 0 {
		return nil, fmt.Errorf("%s has no column key; begin it with the line name,key", path)
	}
	for table.Next() {
		rows = append(rows, Row{strings.Clone(table.Text(name)), strings.Clone(table.Text(key)), path, table.Line()})
	}
	if table.Err() == nil && len(rows) == 0 {
		return nil, fmt.Errorf("%s lists no device", path)
	}
	return rows, table.Err()
}
