// SPDX-License-Identifier: Apache-2.0

package store

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/bounded"
)

// ManifestSchema is the version of manifest.json.
const ManifestSchema = 1

// Manifest describes the origin of a cell. Hashes of files are in SHA256SUMS only.
type Manifest struct {
	Schema     int                 `json:"schema"`
	Command    []string            `json:"command"`
	Suite      string              `json:"suite"`
	Cell       string              `json:"cell"`
	ConfigHash string              `json:"config_hash"`
	Run        string              `json:"run,omitempty"`
	Axes       []Axis              `json:"axes"`
	Shared     []scenario.Position `json:"shared,omitempty"`
	Seed       int64               `json:"seed"`
	Mode       string              `json:"mode"`
	Repetition int                 `json:"repetition"`
	State      string              `json:"state"`
	Reason     string              `json:"reason,omitempty"`
	ExitCode   int                 `json:"exit_code"`
	StartUTC   string              `json:"start_utc"`
	EndUTC     string              `json:"end_utc,omitempty"`
	WallNS     int64               `json:"wall_ns"`
	PID        int                 `json:"pid"`
	HostName   string              `json:"host_name"`
	TraceHash  string              `json:"trace_hash,omitempty"`
	Revision   Revision            `json:"revision"`
	Build      Build               `json:"build"`
	Host       Host                `json:"host"`
	Emulation  string              `json:"link_emulation"`
	Scenario   json.RawMessage     `json:"scenario"`

	// ModelVersion is scenario.ModelVersion of the program that ran the cell, or 0 if the cell does not depend on the
	// model. Manifests of model version 1 lack the key; the field is filled in when they are read.
	ModelVersion int `json:"model_version,omitempty"`

	// Machines lists the machine of each replica in the mode "cluster". Cells of earlier releases lack the key.
	Machines []result.Machine `json:"machines,omitempty"`

	// inputFiles are the files that the scenario names.
	inputFiles map[string]*scenario.File
}

// Names of the input files of a cell, if its scenario names any.
const (
	TopologyInput = "inputs/topology.yaml"
	CostsInput    = "inputs/costs.yaml"
	TraceInput    = "inputs/trace.csv"
)

// Axis is one coordinate of a cell in the matrix of its suite.
type Axis = scenario.Axis

// NewManifest describes the scenario, the program and the host. The caller may still set Run, Shared and Repetition.
func NewManifest(s *scenario.Scenario, suite string, axes []Axis, env *Environment) *Manifest {
	text, err := json.Marshal(s)
	if err != nil {
		panic("store: cannot encode the scenario as JSON: " + err.Error())
	}
	m := &Manifest{
		Schema: ManifestSchema, Command: os.Args, Suite: suite, Cell: s.ID(), ConfigHash: s.Hash(), Axes: axes,
		Seed: s.Seed, Mode: s.Mode, Repetition: 1, Revision: env.Revision, Build: env.Build, Host: env.Host, Emulation: "none", Scenario: text,
		ModelVersion: s.ModelVersion(),
	}
	m.inputFiles = map[string]*scenario.File{TopologyInput: s.TopologyFile, CostsInput: s.CostsFile, TraceInput: s.Workload.TraceFile}
	if m.Axes == nil {
		m.Axes = []Axis{}
	}
	m.Build.GOMAXPROCS = runtime.GOMAXPROCS(0)
	return m
}

func (m *Manifest) encode() []byte {
	b, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		panic("store: cannot encode the manifest as JSON: " + err.Error())
	}
	return append(b, '\n')
}

func decodeManifest(data []byte) (*Manifest, error) {
	var m Manifest
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	if err := d.Decode(&m); err != nil {
		return nil, err
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("unexpected data after the JSON object")
	}
	if m.Schema != ManifestSchema {
		return nil, fmt.Errorf("schema %d is not known; this program reads %d", m.Schema, ManifestSchema)
	}
	if m.ModelVersion == 0 && m.usesModel() {
		m.ModelVersion = 1
	}
	return &m, nil
}

// ReadManifest reads a manifest from any path. The rest of its cell need not exist.
func ReadManifest(path string) (*Manifest, error) {
	data, err := bounded.ReadFile(path, bounded.Large)
	if err != nil {
		return nil, err
	}
	m, err := decodeManifest(data)
	if err != nil {
		return nil, &CorruptError{File: path, Reason: err.Error(), Fix: "give the " + ManifestFile + " of a cell"}
	}
	return m, nil
}

// Flat returns every value of the manifest as text, keyed by its path, for example scenario.window.measure. A list
// counts as a single value.
func (m *Manifest) Flat() map[string]string {
	d := json.NewDecoder(bytes.NewReader(m.encode()))
	d.UseNumber()
	var tree map[string]any
	if err := d.Decode(&tree); err != nil {
		panic("store: cannot encode the manifest as JSON: " + err.Error())
	}
	out := map[string]string{}
	var walk func(path string, v any)
	walk = func(path string, v any) {
		switch v := v.(type) {
		case map[string]any:
			for k, x := range v {
				walk(path+"."+k, x)
			}
		case []any:
			b, err := json.Marshal(v)
			if err != nil {
				panic("store: cannot reformat JSON: " + err.Error())
			}
			out[path] = string(b)
		default:
			out[path] = fmt.Sprint(v)
		}
	}
	for k, v := range tree {
		walk(k, v)
	}
	return out
}
