#pragma once
#include <Poco/Logger.h>

namespace queen::store {

inline Poco::Logger& store_logger() {
    return Poco::Logger::get("queen.store");
}

inline Poco::Logger& executor_logger() {
    return Poco::Logger::get("queen.executor");
}

} // namespace queen::store
