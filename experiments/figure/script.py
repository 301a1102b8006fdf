import csv
import re
import sys
from pathlib import Path

import matplotlib.pyplot as plt
from matplotlib.markers import MarkerStyle
from matplotlib.transforms import Bbox

# settings
NAME: str = ""
WIDTH = HEIGHT = FONT = LINE = MARKER = 1.0
LOOKS: dict = {}
# settings

HERE = Path(__file__).resolve().parent
ESCAPED = re.compile(r"(^|[;\t\r\n])'(?=['\"\x00-\x08\v\f\x0e-\x20]*[=+@-])")  # keeps spreadsheets from evaluating text
with open(HERE / (NAME + ".csv"), newline="", encoding="utf-8") as f:
    ROWS = [{name: ESCAPED.sub(r"\1", cell) for name, cell in row.items()} for row in csv.DictReader(f)]

plt.rcParams.update(
    {
        "font.family": "sans-serif",
        "font.sans-serif": ["Liberation Sans", "Arial", "Helvetica", "DejaVu Sans"],
        "font.size": FONT,
        "axes.labelsize": FONT,
        "legend.fontsize": FONT,
        "xtick.labelsize": 0.92 * FONT,
        "ytick.labelsize": 0.92 * FONT,
        "axes.linewidth": 0.6 * LINE,
        "axes.spines.top": False,
        "axes.spines.right": False,
        "hatch.linewidth": 0.6 * LINE,
        "pdf.fonttype": 42,
    }
)
for which in ("xtick", "ytick"):
    plt.rcParams.update(
        {
            which + ".major.width": 0.5 * LINE,
            which + ".minor.width": 0.5 * LINE,
            which + ".major.size": 0.35 * FONT,
            which + ".minor.size": 0.17 * FONT,
            which + ".major.pad": 0.2 * FONT,
        }
    )


def panels(*places):
    """One pair of axes for each place: left, bottom, width and height as shares of the figure."""
    fig = plt.figure(figsize=(WIDTH, HEIGHT))
    axes = [fig.add_axes(place) for place in places]
    for ax in axes:
        ax.set_axisbelow(True)
        ax.grid(axis="y", color="#E4E4E4", linewidth=0.5 * LINE)
    return fig, axes


def points(panel, series, line="main"):
    """The points of a series: their labels, and numbers by column. The interval of a median is from _lo to _hi."""
    mine = [r for r in ROWS if (r["panel"], r["series"], r["line"]) == (str(panel), series, line)]
    return mine, {c: [float(r[c]) for r in mine] for c in ("y", "x_lo", "x_hi", "y_lo", "y_hi")}


SIZES = {"o": 1, "s": 0.88, "D": 0.95, "*": 1.4}  # markers that look equally large
CAVEATS = ("saturated", "mostly_backup", "generator_limited", "lower_bound", "undeployable", "unvalidated")
GREY = {"color": "#555555", "marker": "o"}


def size_of(look):
    return MARKER * SIZES.get(look["marker"], 1.15)


def layers(look, caveats):
    """The markers that make up a point: hollow if saturated, halved if the Backup served it, in a ring if the generator
    limited it, with an arrow if it is a lower bound, struck through if not deployable, and pale if not validated."""
    color, size, halved = look["color"], size_of(look), "mostly_backup" in caveats
    if "unvalidated" in caveats:
        color = tuple(1 - 0.45 * (1 - v) for v in plt.matplotlib.colors.to_rgb(color))
    fill = "white" if "saturated" in caveats else color
    out = []
    if "generator_limited" in caveats:
        out.append(("o", 2 * MARKER, "none"))
    if "undeployable" in caveats:
        out.append((((-1, 1), (1, -1)), 2 * MARKER, "none"))
    if "lower_bound" in caveats:
        out.append((((0, 0), (0, 2.5), (-0.5, 2.5), (0, 3.6), (0.5, 2.5), (0, 2.5), (0, 0)), 3.6 * MARKER, color))
    out.append((look["marker"], 1.15 * size, "white" if halved else fill))
    if halved:
        style = MarkerStyle(look["marker"])
        half = style.get_path().transformed(style.get_transform()).to_polygons()[0]
        if look["marker"] == "o":
            half = plt.matplotlib.path.Path.unit_regular_polygon(16).vertices / 2
        half = plt.matplotlib.path.Path(half, closed=True).clip_to_bbox(Bbox([[0, -2], [2, 2]]))
        out.append((half, 2.3 * size * abs(half.vertices).max(), fill))
    return [
        {
            "marker": m,
            "markersize": s,
            "markerfacecolor": f,
            "markeredgewidth": 0.6 * LINE,
            "color": color,
            "linestyle": "none",
        }
        for m, s, f in out
    ]


def mark(ax, x, y, look, row):
    """Draws a point again if it has caveats."""
    caveats = [c for c in CAVEATS if row.get(c) == "true"]
    for layer in layers(look, caveats) if caveats else []:
        ax.plot([x], [y], label="_", zorder=5, **layer)


def whiskers(ax, x, y, lo, hi, color, vertical=True):
    """Intervals, where there are any."""
    for x, y, lo, hi in zip(x, y, lo, hi):
        at = y if vertical else x
        if lo < at or hi > at:
            error = [[at - lo], [hi - at]]
            ax.errorbar(
                x,
                y,
                fmt="none",
                ecolor=color,
                elinewidth=0.7 * LINE,
                capthick=0.7 * LINE,
                capsize=0.4 * MARKER,
                zorder=3,
                **{"yerr" if vertical else "xerr": error}
            )


def curve(ax, panel, series, line="main", markers=True, joined=True, steps=False, band=False, gap=None, silent=False):
    rows, p = points(panel, series, line)
    if not rows:
        return
    look, thin = LOOKS[series], line == "thin"
    x, y, lo, hi = [float(r["x"]) for r in rows], list(p["y"]), list(p["y_lo"]), list(p["y_hi"])
    if band:
        for i in reversed(range(1, len(x))):  # a second without data is a hole
            if gap and x[i] - x[i - 1] > gap:
                for values in (x, y, lo, hi):
                    values.insert(i, float("nan"))
        if not joined and not markers:  # a layer of a stack
            ax.fill_between(x, lo, hi, color=look["color"], alpha=0.75, linewidth=0, label=series)
            return
        ax.fill_between(x, lo, hi, color=look["color"], alpha=0.22, linewidth=0)
    elif not thin:
        whiskers(ax, x, y, lo, hi, look["color"])
        whiskers(ax, x, y, p["x_lo"], p["x_hi"], look["color"], vertical=False)
    if gap and not band:
        for i in reversed(range(1, len(x))):
            if x[i] - x[i - 1] > gap:
                x.insert(i, float("nan"))
                y.insert(i, float("nan"))
    dashes = (0, look["dashes"]) if look["dashes"] and not silent else "-"
    ax.plot(
        x,
        y,
        color=look["color"],
        alpha=0.65 if thin else 1,
        linewidth=0.5 * LINE if thin else LINE,
        linestyle=dashes if joined else "none",
        drawstyle="steps-post" if steps else "default",
        marker=look["marker"] if markers and not thin or len(rows) == 1 else "",
        markersize=size_of(look),
        label="_" if thin or silent else series,
        zorder=4,
    )
    marked = [r for r in rows if any(r.get(c) == "true" for c in CAVEATS)]
    for r in marked[:: 1 if markers else (len(rows) + 7) // 8]:  # at most 8 marks on a plain line
        mark(ax, float(r["x"]), float(r["y"]), look, r)


def bars(ax, panel, series, categories, stacked=False):
    width = 0.6 if stacked else 0.76 / max(len(series), 1)
    for i, name in enumerate(series):
        rows, p = points(panel, name)
        look = LOOKS[name]
        at = [categories.index(r["x"]) + (0 if stacked else (i - (len(series) - 1) / 2) * width) for r in rows]
        low = p["y_lo"] if stacked else [0] * len(rows)
        height = [y - y0 for y, y0 in zip(p["y"], low)]
        fill = tuple(1 - 0.75 * (1 - v) for v in plt.matplotlib.colors.to_rgb(look["color"]))
        ax.bar(
            at,
            height,
            0.94 * width,
            bottom=low,
            color=fill,
            edgecolor="white",
            hatch=look["hatch"] if len(series) > 1 else "",
            linewidth=0,
            label=name,
            zorder=2,
        )
        ax.bar(
            at, height, 0.94 * width, bottom=low, color="none", edgecolor=look["color"], linewidth=0.7 * LINE, zorder=2
        )
        if not stacked:
            whiskers(ax, at, p["y"], p["y_lo"], p["y_hi"], "black")
        for x, r in zip(at, rows):
            mark(ax, x, 1.05 * float(r["y_hi"]), GREY, r)


def spans(ax, panel, series, color):
    rows, p = points(panel, series)
    fill = tuple(1 - 0.75 * (1 - v) for v in plt.matplotlib.colors.to_rgb(color))
    ax.barh(
        p["y"],
        [b - a for a, b in zip(p["x_lo"], p["x_hi"])],
        0.64,
        left=p["x_lo"],
        color=fill,
        edgecolor=color,
        linewidth=0.7 * LINE,
    )


def shade(ax, start, end, name=None, hatched=False):
    look = (
        {"facecolor": "none", "edgecolor": "#707070", "hatch": "////"}
        if hatched
        else {"facecolor": "#EEEAE2", "edgecolor": "none"}
    )
    ax.axvspan(
        start, end, linewidth=0.4 * LINE if hatched else 0, zorder=0.5 if hatched else 0, label=name or "_", **look
    )


def axis(ax, which, label, limits, ticks, minor=False, rotation=0, size=0.92):
    """ticks: what stands at which value; without this call matplotlib chooses."""
    getattr(ax, "set_" + which + "label")(label)
    getattr(ax, "set_" + which + "lim")(limits)
    if ticks:
        getattr(ax, "set_" + which + "ticks")(list(ticks))
        slanted = {"ha": "right", "rotation_mode": "anchor"} if rotation == 45 else {}
        getattr(ax, "set_" + which + "ticklabels")(list(ticks.values()), rotation=rotation, size=size * FONT, **slanted)
    getattr(ax, which + "axis").set_minor_formatter("")
    if not minor:
        getattr(ax, which + "axis").set_minor_locator(plt.NullLocator())


def legend(fig, axes, names, caveats, top, size):
    """One row of the legend: the labels of series by name, then caveats by their text."""
    known = {}
    for ax in axes:
        for handle, name in zip(*ax.get_legend_handles_labels()):
            known.setdefault(name, handle)
    handles = [known[name] for name in names] + [
        tuple(plt.Line2D([], [], **layer) for layer in layers(GREY, [c])) for c in caveats.values()
    ]
    fig.legend(
        handles,
        list(names.values()) + list(caveats),
        loc="upper center",
        bbox_to_anchor=(0.5, top),
        ncol=len(handles),
        frameon=False,
        fontsize=size * FONT,
        handlelength=2 if names else 1.1,
        handletextpad=0.4,
        columnspacing=1,
        borderaxespad=0,
        borderpad=0.2,
    )


def save(fig):
    fig.canvas.draw()
    # Where the fonts above are missing, others may need more room than there is.
    texts = [t for ax in fig.axes for t in (ax.xaxis.label, ax.yaxis.label)] + [
        t for row in fig.legends for t in row.get_texts()
    ]
    boxes = [ax.yaxis.label.get_window_extent() for ax in fig.axes] + [row.get_window_extent() for row in fig.legends]
    over = max(
        [1]
        + [b.width / fig.bbox.width for b in boxes]
        + [(abs(b.y0 + b.y1 - fig.bbox.height) + b.height) / fig.bbox.height for b in boxes if b.height > b.width]
    )
    for t in texts if over > 1 else []:
        t.set_size(t.get_size() / over)
    over, below = 1, [t for ax in fig.axes for t in ax.get_xticklabels()]
    for t in below:
        box = t.get_window_extent()
        over = max(over, box.height / max(box.y1, 1))
    for t in below if over > 1 else []:
        t.set_size(t.get_size() / over)
    fig.savefig(sys.argv[1] if len(sys.argv) > 1 else HERE / (NAME + "-restyled.pdf"), dpi=300)
