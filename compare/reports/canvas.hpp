// Draws the SVG charts of reports.
#pragma once
#include "cli/text_table.hpp"
#include "reports/page.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <sstream>

namespace queen::bench::reports {

// These remain distinct with the common kinds of colour blindness.
inline constexpr std::array kSideColors{"#0072b2", "#c75300", "#00845f", "#b0578c",
                                        "#57606a", "#a67c00", "#3d9bd1", "#000000"};
inline constexpr const char* kInk = "#1f2328";
inline constexpr const char* kGrid = "#e1e4e8";
inline constexpr double kMargin = 20;
inline constexpr double kHeaderHeight = 80;

struct Point {
    double x, y;
};

/// An SVG image with a title and a legend. Its opaque background keeps it legible on a dark page.
class Canvas {
public:
    Canvas(Point size, const std::string& title, const std::vector<std::string>& legend) {
        out_ << R"(<svg xmlns="http://www.w3.org/2000/svg" role="img" width=")" << size.x
             << R"(" height=")" << size.y << R"(" viewBox="0 0 )" << size.x << " " << size.y
             << R"(" font-family="system-ui, sans-serif" font-size="12"><title>)"
             << escape_markup(title) << "</title>\n"
             << R"(<rect width="100%" height="100%" rx="6" fill="#fff"/>)"
             << R"(<g font-size="15" font-weight="600">)";
        text({kMargin, 28}, title);
        out_ << "</g>";
        Point at{kMargin, 46};
        for (std::size_t side = 0; side < legend.size(); ++side) {
            const std::string label = ctl::cut_to(legend[side], 28);
            const double width = 30 + 7 * static_cast<double>(ctl::display_width(label));
            at = at.x + width > size.x ? Point{kMargin, at.y + 16} : at;
            dot({at.x + 4, at.y}, kSideColors.at(side));
            text({at.x + 14, at.y + 4}, label);
            at.x += width;
        }
    }

    void text(Point at, std::string_view content, const char* anchor = "start",
              const char* color = kInk) {
        out_ << R"(<text x=")" << at.x << R"(" y=")" << at.y << R"(" text-anchor=")" << anchor
             << R"(" fill=")" << color << R"(">)" << escape_markup(content) << "</text>\n";
    }

    void line(Point from, Point to, const char* color, double width = 1) {
        out_ << R"(<path d="M)" << from.x << " " << from.y << "L" << to.x << " " << to.y
             << R"(" stroke=")" << color << R"(" stroke-width=")" << width << "\"/>\n";
    }

    void curve(std::span<const Point> points, const char* color) {
        out_ << R"(<polyline fill="none" stroke-width="2" stroke-linejoin="round" stroke=")"
             << color << R"(" points=")";
        for (const Point& point : points) {
            out_ << std::round(point.x) << "," << std::round(point.y) << " ";
        }
        out_ << "\"/>\n";
    }

    void dot(Point at, const char* color) {
        out_ << R"(<circle r="4" cx=")" << at.x << R"(" cy=")" << at.y << R"(" fill=")" << color
             << "\"/>\n";
    }

    std::string finish() const { return out_.str() + "</svg>\n"; }

private:
    std::ostringstream out_;
};

/// Maps a range of values to a range of pixels, and clips values outside it.
struct Axis {
    double min = 0, max = 1;
    double from = 0, to = 0; ///< pixels
    bool logarithmic = false;
    std::vector<double> ticks;

    double operator()(double value) const {
        value = std::clamp(value, min, max);
        return std::lerp(from, to,
                         logarithmic ? std::log(value / min) / std::log(max / min)
                                     : (value - min) / (max - min));
    }
};

/// An axis with round ticks. It starts at zero unless `allow_log` is set and the values are far
/// apart.
inline Axis round_axis(double least, double most, double from, double to, bool allow_log) {
    most = most > 0 ? most : 1;
    const auto decade = [](double value) { return std::pow(10, std::floor(std::log10(value))); };
    const double leading = most / decade(most);
    const double step = decade(most) * (leading > 5 ? 2 : leading > 2.5 ? 1 : 0.5);

    Axis axis{.from = from, .to = to, .logarithmic = allow_log && least > 0 && most > 30 * least};
    axis.min = axis.max = axis.logarithmic ? decade(least) : 0;
    axis.ticks.push_back(axis.min);
    while (axis.max < most) {
        axis.max = axis.logarithmic ? axis.max * 10 : axis.max + step;
        axis.ticks.push_back(axis.max);
    }
    return axis;
}

} // namespace queen::bench::reports
