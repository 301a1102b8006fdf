// SPDX-License-Identifier: Apache-2.0

// Package figure draws all figures. It wraps gonum.org/v1/plot so that every figure of the project keeps one house
// style and no data can make drawing panic:
//
//   - Every series has a distinct colour and marker, and a dash pattern. A protocol keeps its style across all suites.
//     Any other series keeps its style within its suite ([Palette]). Colours that the suite file sets take precedence.
//   - A series never mixes workloads or topologies: each workload or topology gets its own panel in a grid with one
//     legend.
//   - For marketplaces, figures show goodput instead of throughput. A latency that only reflects the request timeout
//     is left out. A point with a caveat (see [Point]) has a mark that the legend explains.
//   - Figures use custom ticks, units in every label, a legend above the axes, two panels instead of a second axis,
//     one- or two-column widths, and 8 pt text.
//   - Values that an axis cannot show (not positive on a logarithmic axis, not a
//     number) are left out and counted in [Rendered].Notes; error bars that would
//     leave a logarithmic axis are clamped to it.
//   - Every figure is a [Figure] value first: the JSON specification, the CSV of
//     exactly the plotted points, the caption and the drawing come from it.
//   - Equal figures give identical SVG, PNG and PDF files. For this purpose, a PDF's creation and modification dates
//     are taken from SOURCE_DATE_EPOCH (1 January 2000 if unset).
//
// [Build] makes the figures of a suite from its recorded cells.
//
// Package stats computes statistics, and package report writes pages.
package figure
