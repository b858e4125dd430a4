# Defines the target coordd-static, which links the objects of coordd a second time, without any shared library. See README.md.
set(COORDD_STATIC_ROOT "" CACHE PATH "link coordd-static with the libraries that deploy/static/unpack.sh has put into this directory")
if(NOT COORDD_STATIC_ROOT)
  return()
endif()
if(NOT H2O_BUNDLED OR NOT LMDB_BUNDLED)
  message(FATAL_ERROR "COORDD_STATIC_ROOT needs -DCOORDD_STATIC=ON and the pinned LMDB.")
endif()

set(CURL_SOURCE_DIR ${COORDD_STATIC_ROOT}/curl)
include(${CMAKE_CURRENT_LIST_DIR}/curl.cmake)

file(GLOB static_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_LIST_DIR}/*.c)
add_executable(coordd-static EXCLUDE_FROM_ALL coordd/main.c ${static_sources})
target_include_directories(coordd-static PRIVATE $<TARGET_PROPERTY:daemon,INTERFACE_INCLUDE_DIRECTORIES>)
target_include_directories(coordd-static SYSTEM PRIVATE ${CURL_SOURCE_DIR}/include)
target_compile_definitions(coordd-static PRIVATE $<TARGET_PROPERTY:daemon,INTERFACE_COMPILE_DEFINITIONS>)
embed_files(coordd-static irregular_zone_files ${COORDD_STATIC_ROOT}/usr/share/zoneinfo Asia/Gaza Asia/Hebron)

# The archives are named as files, because their targets would bring the machine's shared libraries.
set(own_archives daemon api storage lib h2o lmdb curl)
add_dependencies(coordd-static ${own_archives})
list(TRANSFORM own_archives REPLACE ".+" "$<TARGET_FILE:\\0>")
target_link_libraries(coordd-static PRIVATE -Wl,--start-group ${own_archives} -Wl,--end-group
  -lzstd -lz -ljansson -lyaml -lnghttp2 -lsodium -lunistring -lcrypt -lssl -lcrypto -lm)

# The linker redirects the calls of each of these functions to __wrap_NAME in this directory.
set(wrapped curl_load curl_use_system_cas X509_get_default_cert_file X509_get_default_cert_dir dlopen __libc_dlopen_mode
  zk_cyrus_load health_check_configure zones_open)
list(TRANSFORM wrapped PREPEND LINKER:--wrap=)
# -B selects the start files and the C library. --sysroot applies to the absolute paths in libm.a, which is a linker script.
set(archives ${COORDD_STATIC_ROOT}/usr/lib/${CMAKE_LIBRARY_ARCHITECTURE})
target_link_options(coordd-static PRIVATE -static-pie -B${archives}/ -L${archives} --sysroot=${COORDD_STATIC_ROOT} ${wrapped}
  $<TARGET_PROPERTY:daemon,INTERFACE_LINK_OPTIONS> LINKER:-Map=coordd-static.map)
