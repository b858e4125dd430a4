cmake_minimum_required(VERSION 3.25)
project(coordd VERSION 0.11.0 LANGUAGES C)

set(CMAKE_C_STANDARD 11)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
# The README's two commands set QUICK_BUILD to compile sooner. Any other run of cmake optimizes the directory permanently.
if(NOT CMAKE_BUILD_TYPE AND "$ENV{QUICK_BUILD}" AND NOT COORDD_OPTIMIZED)
  set(CMAKE_BUILD_TYPE Quick)
  set(CMAKE_C_FLAGS_QUICK "-O1 -g1")
elseif(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE RelWithDebInfo)
  set(COORDD_OPTIMIZED ON CACHE INTERNAL "QUICK_BUILD no longer applies")
endif()
foreach(type RELEASE RELWITHDEBINFO MINSIZEREL) # Assertions stay on in production.
  string(REPLACE "-DNDEBUG" "" CMAKE_C_FLAGS_${type} "${CMAKE_C_FLAGS_${type}}")
endforeach()

option(COORDD_TESTS "build the tests" ON)
option(COORDD_WERROR "treat warnings as errors, as CI does" OFF)
option(COORDD_STATIC "link h2o, LMDB, zstd, zlib, jansson, libyaml, nghttp2, libsodium and libunistring into the program" OFF)
set(COORDD_SANITIZE "" CACHE STRING "sanitizers for everything, e.g. address,undefined or thread")

add_compile_options(-Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wswitch-enum -Wvla -Wmissing-prototypes
  $<$<BOOL:${COORDD_WERROR}>:-Werror> -fno-omit-frame-pointer)
add_compile_definitions(_GNU_SOURCE COORDD_VERSION="${PROJECT_VERSION}")
include(deploy/hardening.cmake)
if(COORDD_SANITIZE)
  add_compile_options(-fsanitize=${COORDD_SANITIZE} -fno-sanitize-recover=all -g1 # lines are enough, and sooner there
    $<$<C_COMPILER_ID:GNU>:-Wno-format-truncation>) # the checks that UBSan adds make gcc see null formats
  add_link_options(-fsanitize=${COORDD_SANITIZE})
endif()
option(COORDD_FUZZ "build the fuzz targets (clang)" OFF)
if(COORDD_FUZZ)
  add_compile_options(-fsanitize=fuzzer-no-link)
  add_link_options(-fsanitize=fuzzer-no-link)
endif()

# These checks come first, so that a user does not install all the libraries for a build that cannot succeed.
set(use_a_container "On Fedora, Alpine or any other system, build and run coordd in a container:
  docker build -f deploy/Dockerfile -t coordd .
  docker run -d -p 127.0.0.1:7400:7400 -v coordd:/data coordd\n")
include(CheckSymbolExists)
check_symbol_exists(__GLIBC__ limits.h HAS_GLIBC)
if(NOT HAS_GLIBC)
  message(FATAL_ERROR "Building coordd needs Linux with glibc. ${use_a_container}")
endif()
find_package(PkgConfig REQUIRED)
include(deploy/source.cmake)
include(deploy/h2o/h2o.cmake)

include(deploy/lmdb/lmdb.cmake)
pkg_check_modules(ZSTD REQUIRED IMPORTED_TARGET libzstd)
pkg_check_modules(Z REQUIRED IMPORTED_TARGET zlib)
pkg_check_modules(JANSSON REQUIRED IMPORTED_TARGET jansson)
pkg_check_modules(YAML REQUIRED IMPORTED_TARGET yaml-0.1)
pkg_check_modules(NGHTTP2 REQUIRED IMPORTED_TARGET libnghttp2>=1.52)
pkg_check_modules(SODIUM REQUIRED IMPORTED_TARGET libsodium)
find_library(UNISTRING_LIBRARY unistring REQUIRED) # It has no file for pkg-config.
if(COORDD_STATIC)
  # Unlike libxcrypt, libunistring is linked in despite its LGPL, because its soname differs between the supported systems.
  find_library(UNISTRING_ARCHIVE libunistring.a REQUIRED)
  set(UNISTRING_LIBRARY ${UNISTRING_ARCHIVE})
  set(system_archives ZSTD Z JANSSON YAML NGHTTP2 SODIUM)
  if(NOT LMDB_BUNDLED)
    list(APPEND system_archives LMDB)
  endif()
  foreach(name ${system_archives})
    string(TOLOWER lib${name}.a archive)
    find_library(${name}_ARCHIVE ${archive} HINTS ${${name}_LIBRARY_DIRS} ${${name}_LIBDIR} REQUIRED)
    set_target_properties(PkgConfig::${name} PROPERTIES INTERFACE_LINK_LIBRARIES ${${name}_ARCHIVE})
  endforeach()
endif()
pkg_check_modules(XCRYPT REQUIRED IMPORTED_TARGET libxcrypt) # always shared, because its licence is the LGPL
pkg_check_modules(CURL REQUIRED libcurl) # its headers: coordd/cli/http/curl.h
pkg_check_modules(SASL REQUIRED libsasl2) # its headers: api/zookeeper/cyrus.c
find_package(OpenSSL REQUIRED)
find_package(Threads REQUIRED)
include(deploy/embed.cmake)

# Each directory is one library that sees only what it may: the include path is the permission.
function(layer name)
  cmake_parse_arguments(LAYER "" "" "GLOBS;USES" ${ARGN})
  file(GLOB sources CONFIGURE_DEPENDS ${LAYER_GLOBS})
  if(sources)
    add_library(${name} STATIC ${sources})
    target_link_libraries(${name} PUBLIC ${LAYER_USES})
  endif()
endfunction()

layer(lib GLOBS lib/base/*.c lib/raft/*.c lib/coord/*.c lib/coord/*/*.c lib/coord/primitive/*/*.c lib/coord/primitive/*/*/*.c
  USES PkgConfig::SODIUM ${UNISTRING_LIBRARY})
target_include_directories(lib PUBLIC lib)
layer(storage GLOBS storage/*.c storage/*/*.c USES lib PkgConfig::ZSTD ${CMAKE_DL_LIBS})
layer(api GLOBS api/*/*.c USES lib h2o PkgConfig::JANSSON PkgConfig::NGHTTP2 PkgConfig::XCRYPT PkgConfig::Z OpenSSL::SSL Threads::Threads)
if(TARGET storage)
  target_include_directories(storage PUBLIC ${CMAKE_SOURCE_DIR})
  target_link_libraries(storage PRIVATE lmdb)
endif()
if(TARGET api)
  target_include_directories(api PUBLIC ${CMAKE_SOURCE_DIR})
  set_source_files_properties(api/zookeeper/cyrus.c PROPERTIES INCLUDE_DIRECTORIES "${SASL_INCLUDE_DIRS}")
  include(deploy/manual/manual.cmake)
  file(GLOB_RECURSE console_files CONFIGURE_DEPENDS api/console/*.html api/console/*.js api/console/*.css api/console/*.svg)
  embed_files(api console_files api/console ${console_files})
endif()

embed_files(api openapi_files api/openapi base.json examples.json)

file(GLOB_RECURSE daemon_sources CONFIGURE_DEPENDS coordd/*.c)
list(REMOVE_ITEM daemon_sources ${CMAKE_SOURCE_DIR}/coordd/main.c)
if(daemon_sources)
  add_library(daemon STATIC ${daemon_sources})
  target_include_directories(daemon PUBLIC ${CMAKE_SOURCE_DIR})
  # lib names the rows, storage defines them: the linker goes round.
  target_include_directories(daemon PRIVATE ${CURL_INCLUDE_DIRS})
  target_link_libraries(daemon PUBLIC api PkgConfig::YAML ${CMAKE_DL_LIBS} $<LINK_GROUP:RESCAN,storage,lib>)
  # Crash records need a hook in every new thread, and the stack unwinder (coordd/crash/README.md).
  target_link_options(daemon INTERFACE LINKER:--wrap=pthread_create,--undefined=__wrap_pthread_create -static-libgcc)
  add_custom_target(commit BYPRODUCTS ${CMAKE_BINARY_DIR}/commit.c
    COMMAND ${CMAKE_COMMAND} -DSOURCE=${CMAKE_SOURCE_DIR} -DOUT=${CMAKE_BINARY_DIR}/commit.c -DCOMMIT=${COORDD_COMMIT} -P ${CMAKE_SOURCE_DIR}/deploy/commit.cmake)
  target_sources(daemon PRIVATE ${CMAKE_BINARY_DIR}/commit.c)
  add_dependencies(daemon commit)
  add_executable(coordd coordd/main.c)
  target_link_libraries(coordd PRIVATE daemon)

  include(deploy/package.cmake)
  include(deploy/static/static.cmake)
endif()

pkg_check_modules(CMOCKA IMPORTED_TARGET cmocka)
if(COORDD_TESTS AND NOT CMOCKA_FOUND)
  message(STATUS "The tests are not built: their packages are missing (bash deploy/setup.sh build test)")
elseif(COORDD_TESTS)
  enable_testing()
  add_subdirectory(tests)
endif()
