#include "load/event_loop.hpp"
#include "reports/canvas.hpp"
#include "what_if/report.hpp"

namespace queen::bench::what_if {
namespace {

using namespace reports;

constexpr Point kChartSize{1000, 330};

std::vector<std::string> labels_of(const Study& study) {
    std::vector<std::string> labels;
    std::ranges::transform(study.alternatives, std::back_inserter(labels), &Alternative::label);
    return labels;
}

/// The unit in which times up to `seconds` have small numbers, and its size in seconds.
std::pair<std::string, double> unit_for(double seconds) {
    return seconds < 1        ? std::pair(" ms", 0.001)
           : seconds < 300    ? std::pair(" s", 1.0)
           : seconds < 18'000 ? std::pair(" min", 60.0)
                              : std::pair(" h", 3'600.0);
}

/// Draws one of three panels, with a line for each set-up.
void draw_panel(Canvas& canvas, const Study& study, int place, const char* title,
                Curve Prediction::* curve) {
    double last = 0, most = 0;
    for (const Alternative& alternative : study.alternatives) {
        for (const auto& [time, value] : alternative.prediction.*curve) {
            last = std::max(last, to_seconds(time));
            most = std::max(most, value);
        }
    }
    const bool counts = curve == &Prediction::backlog;
    const auto [x_unit, x_size] = unit_for(last);
    const auto [y_unit, y_seconds] = unit_for(most / 1e3);
    const double y_size = counts ? 1 : 1e3 * y_seconds;
    const double width = (kChartSize.x - kMargin) / 3;
    const double left = kMargin + place * width;
    const Axis x = round_axis(0, last / x_size, left + 52, left + width - 32, false);
    const Axis y = round_axis(0, most / y_size, kChartSize.y - 50, kHeaderHeight + 28, false);

    canvas.text({left, kHeaderHeight + 8}, title);
    canvas.text({(x.from + x.to) / 2, y.from + 38}, counts ? "time" : "time of arrival", "middle");
    for (const double tick : y.ticks) {
        canvas.line({x.from, y(tick)}, {x.to, y(tick)}, kGrid);
        canvas.text({x.from - 6, y(tick) + 4}, format_number(tick) + (counts ? "" : y_unit), "end");
    }
    for (const double tick : x.ticks) {
        canvas.text({x(tick), y.from + 18}, format_number(tick) + x_unit, "middle");
    }
    for (std::size_t side = study.alternatives.size(); side-- > 0;) {
        std::vector<Point> points;
        for (const auto& [time, value] : study.alternatives[side].prediction.*curve) {
            points.push_back({x(to_seconds(time) / x_size), y(value / y_size)});
        }
        points.size() == 1 ? canvas.dot(points[0], kSideColors.at(side))
                           : canvas.curve(points, kSideColors.at(side));
    }
}

} // namespace

std::vector<Chart> charts_of(const Study& study) {
    Canvas canvas(kChartSize, "Predicted waits and backlog of " + ctl::cut_to(study.queue, 60),
                  labels_of(study));
    draw_panel(canvas, study, 0, "p95 wait of the median customer", &Prediction::typical_waits);
    draw_panel(canvas, study, 1, "p95 wait of the customer that waits longest",
               &Prediction::longest_waits);
    draw_panel(canvas, study, 2, "Jobs that have not started", &Prediction::backlog);
    return {{"what-if.svg", canvas.finish()}};
}

} // namespace queen::bench::what_if
