queen_test_objects(queen_access_tests
  SOURCES ../../support/tokens.cpp access_test.cpp api.cpp fake_store.cpp
  DEPENDS queen::http queen::auth queen::broker queen::settings OpenSSL::Crypto)

queen_test(http_routes_test
  LABELS http
  SOURCES
    $<TARGET_OBJECTS:queen_access_tests>
    ack_test.cpp
    body_encoding_test.cpp
    configure_test.cpp
    encryption_test.cpp
    error_map_test.cpp
    groups_test.cpp
    lease_test.cpp
    letters_test.cpp
    metrics_test.cpp
    names_test.cpp
    openapi_test.cpp
    pop_parameters_test.cpp
    pop_test.cpp
    push_test.cpp
    resources_test.cpp
    router_test.cpp
    system_test.cpp
    tenancy_test.cpp
    timers_show_test.cpp
    timers_test.cpp
    transaction_test.cpp
    warnings_test.cpp
  DEPENDS queen::http queen::auth queen::broker queen::settings queen::model queen::base OpenSSL::Crypto Poco::Foundation)

# Ways in which somebody could pass who must not, and the test that sees each.
function(broken_access name source from to fails)
  queen_broken_copy(access_${name} TEST_OBJECTS queen_access_tests SOURCE http/${source} FROM "${from}" TO "${to}"
    FAILS ${fails}
    DEPENDS queen::http queen::auth queen::broker queen::settings queen::model queen::base OpenSSL::Crypto)
endfunction()

broken_access(roles_are_not_asked routing/access.cpp "!identity->roles.may(level_of(*route))" "false"
  Access.K39_EachRoleMeetsEachRouteAsTheMatrixSays)
broken_access(unknown_paths_are_open routing/access.cpp "if (skipped(segments) || (route != nullptr &&" "if (route == nullptr || skipped(segments) || (route != nullptr &&"
  Access.WhatDoesNotExistIsToldToThoseAloneWhoHaveAToken)
broken_access(first_of_two_headers routing/access.cpp "            if (found) {
                return std::nullopt;
            }" "            if (found) {
                continue;
            }"
  Access.TheHeaderIsFoundInAnyCaseAndStandsOnce)
broken_access(a_route_lost_its_level routing/levels.cpp "{\"*\", \"/api/v1/system\", Level::admin}" "{\"*\", \"/api/v1/systems\", Level::admin}"
  Access.K39_EveryRouteHasItsLevelInTheDocumentedMatrix)
broken_access(pages_never_ask routing/access.cpp "level_of(*route) == auth::Level::open" "level_of(*route) <= auth::Level::page"
  Access.PagesThatAreNotSkippedAskForATokenLikeAnyRead)
