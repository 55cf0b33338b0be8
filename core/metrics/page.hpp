#pragma once
#include "base/histogram.hpp"
#include "metrics/families.hpp"
#include "metrics/time_histogram.hpp"

#include <queen/plugin/common.hpp>

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace queen::metrics {

/// The values of a series' labels, in the order in which its family names them.
using LabelValues = std::vector<std::string_view>;

/// Figures that plugins of one kind name themselves: `<prefix><name>{<label>}`.
struct FigureKind {
    std::string_view prefix, label, help;
};
inline constexpr FigureKind kSourceFigures{
    "queen_candidates_", "source", "Reported by the candidate source. See the plugin's README."};
inline constexpr FigureKind kSweeperFigures{
    "queen_sweeper_", "kind", "Reported by the timer driver. See the plugin's README."};
inline constexpr FigureKind kMeshFigures{"queen_mesh_", "plugin",
                                         "Reported by the mesh plugin. See the plugin's README."};

/// Builds the response to one scrape: every family of families.hpp with the samples added to it,
/// followed by the plugins' metrics. The data model and the serializer are those of prometheus-cpp,
/// which only page.cpp uses.
///
/// Invariant: the text is a valid Prometheus exposition, whatever was added. Each family has HELP
/// and TYPE, no series is repeated, and label values are escaped.
/// @thread one at a time
class Page {
public:
    Page();
    ~Page();
    Page(const Page&) = delete;
    Page& operator=(const Page&) = delete;

    /// Of a counter or a gauge. @return false, nothing added, when the series is there already, the
    /// number of labels is not the family's or the value is no number
    bool add(const Family& family, const LabelValues& labels, double value);
    bool add(const Family& family, double value) { return add(family, {}, value); }
    /// Of a histogram, in seconds; the same.
    bool add(const Family& family, const LabelValues& labels,
             const LatencyHistogram::Snapshot& histogram);
    bool add(const Family& family, const LabelValues& labels, const TimeHistogram& histogram,
             std::int64_t sum_ms);

    /// Adds a metric that a plugin defines. It is a counter if the name ends in _total, and
    /// otherwise a gauge.
    /// @return false, with nothing added, if the name is not 1 to 64 characters of [a-z0-9_],
    /// collides with another metric or is repeated, or if the value is not finite or is a negative
    /// counter
    bool add_figure(const FigureKind& kind, std::string_view plugin, std::string_view name,
                    double value);

    /// The exposition, text format 0.0.4.
    std::string text() const;
    static constexpr std::string_view kContentType = "text/plain; version=0.0.4; charset=utf-8";

private:
    struct Model;
    std::unique_ptr<Model> model_;
};

/// Adds the metrics that a plugin reports to the page, up to kMostFigures. Invalid and excess
/// metrics are dropped and counted, so that a plugin cannot corrupt the page or make it grow
/// without bound.
class PluginFigures final : public plugin::Stats {
public:
    static constexpr std::size_t kMostFigures = 64;

    PluginFigures(Page& page, const FigureKind& kind, std::string_view plugin)
        : page_(page), kind_(kind), plugin_(plugin) {}
    void add(std::string_view name, double value) override;
    std::size_t dropped() const noexcept { return dropped_; }

private:
    Page& page_;
    const FigureKind& kind_;
    const std::string_view plugin_;
    std::size_t taken_ = 0, dropped_ = 0;
};

} // namespace queen::metrics
