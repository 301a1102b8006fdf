// SPDX-License-Identifier: Apache-2.0

//go:build !darwin

package proc

func sysctlArgs(int) []byte { return nil }
