# SPDX-License-Identifier: Apache-2.0
"""Results of edgebft as pandas data frames. Needs pandas and nothing else: lay this file beside your notebook.

    import edgebft
    df = edgebft.results("results/quickstart")
    df.groupby(["n", "workload.rate"]).latency_p50_ms.median()
"""
import re
import warnings
from pathlib import Path

import pandas as pd  # type: ignore  # pandas ships no type information

# States whose numbers say nothing: a check failed, or the load generator or the host spoilt the measurement.
UNUSABLE = ["failed", "invalid"]

ESCAPED = re.compile(r"(^|[;\t\r\n])'(?=['\"\x00-\x08\v\f\x0e-\x20]*[=+@-])")  # keeps spreadsheets from evaluating text

TEXT = ["cell", "config_hash", "state", "reason", "run", "axes", "mode", "protocol", "workload",
        "load", "topology", "costs", "variant", "trace_hash"]


def results(directory, usable=True):
    """Return the runs that a sweep recorded, one per row, with the columns of index.csv.

    directory is that of one suite, or one that has several below it; the column suite says which. What was not
    measured is missing. With usable=False the frame has runs that failed or are invalid, too.
    """
    directory = Path(directory)
    files = [directory / "index.csv"] if (directory / "index.csv").is_file() else sorted(directory.glob("*/index.csv"))
    files = [f for f in files if not f.parent.is_symlink()]  # latest is one of the others
    if not files:
        raise FileNotFoundError(f"{directory} has no index.csv, nor has a directory in it; "
                                "edgebft sweep writes one, and edgebft sweep index DIR does again")
    frames = []
    for file in files:
        # Only an empty cell is missing: a variant may be called none.
        frame = pd.read_csv(file, dtype={name: str for name in TEXT}, keep_default_na=False, na_values=[""])
        for name in frame:
            if any(isinstance(cell, str) and "'" in cell for cell in frame[name]):
                frame[name] = frame[name].str.replace(ESCAPED, r"\1", regex=True)
        frame["run"] = frame["run"].fillna("")  # the matrix of the suite has no name
        frame.insert(0, "suite", file.resolve().parent.name)
        if "model_version" not in frame:  # an index of model version 1
            modelled = (frame["mode"] == "sim") | ~frame["topology"].fillna("real").isin(["loopback", "real"])
            frame["model_version"] = modelled.map({True: 1})
        frames.append(frame)
    df = pd.concat(frames, ignore_index=True)
    if df["model_version"].nunique() > 1:
        warnings.warn(
            f"{directory} has results of several model versions; select or group by model_version", stacklevel=2
        )
    return df[~df["state"].isin(UNUSABLE)].reset_index(drop=True) if usable else df
