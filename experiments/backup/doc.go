// SPDX-License-Identifier: Apache-2.0

// Package backup defines the file format of a cluster backup. A backup holds the replicated state after some request,
// the certificate for that state, and the cluster's public files, including the keys that verify the certificate. It
// contains no secrets and no log.
//
//	"edgebft-backup\n", version     16 bytes
//	parts, compressed with zstd     each: length and text of its name, length, content, SHA-256 of the content
//	SHA-256 of all before           32 bytes
//	"\nbackup\n"                    8 bytes
//
// The parts are, in order: about (metadata), the files, the certificate, the links to later membership epochs, if any,
// and the state. A reader rejects unknown versions and parts.
//
// The checksums detect corruption, not forgery. Only the certificate proves that the state belongs to a cluster
// (package experiments/deploy).
package backup
