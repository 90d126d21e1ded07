/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Keys in other spellings, keys that come twice, and values of wrong types: in general, and in what meshd reads so. */
#include "base/text/base64.h"
#include "tests/support/images_fixture.h"

#include "base/os/fs.h"
#include "control/image/images_int.h"
#include "control/distribution/challenge.h"
#include "control/api/common/body.h"

/* The tests write ' for ". The caller frees. */
static char *quoted(const char *text)
{
	char *out = xstrdup(text);
	for (char *p = out; (p = strchr(p, '\''));)
		*p = '"';
	return out;
}

static void bodies_are_read_as_in_go(void **)
{
	static const struct {
		const char *text, *tree; /* tree NULL: refused */
	} cases[] = {
		{ " { 'user' : 'a' , 'other' : [ 1 ] , 'stoptimeout':3} ", "{'User':'a','other':[1],'StopTimeout':3}" },
		{ "{'U\\u017fer':'a','Users':'b'}", "{'User':'a','Users':'b'}" },
		{ "{'user':'a','User':'b','user':'c'}", "{'User':'c'}" },
		{ "{'User':'a','user':null,'Env':['A'],'env':null}", "{'User':'a','Env':null}" },
		{ "{'Env':['A','B'],'env':['C']}", "{'Env':['C']}" },
		{ "{'labels':{'user':'1'},'Labels':{'User':'2'}}", "{'Labels':{'user':'1','User':'2'}}" },
		{ "{'hostconfig':{'readonlyrootfs':true},'HostConfig':{'capdrop':'ALL'},'HostConfig':null}",
		  "{'HostConfig':{'ReadonlyRootfs':true,'CapDrop':['ALL']}}" },
		{ "{'HostConfig':{'portbindings':{'80/tcp':[{'hostip':'127.0.0.1'}]},'Binds':{}}}",
		  "{'HostConfig':{'PortBindings':{'80/tcp':[{'HostIp':'127.0.0.1'}]},'Binds':{}}}" },
		{ "{'User':0}", NULL },
		{ "{'User':[]}", NULL },
		{ "{'HostConfig':{'Memory':'1g'}}", NULL },
		{ "{'HostConfig':{'SecurityOpt':'no-new-privileges'}}", NULL },
		{ "{'HostConfig':[{'ReadonlyRootfs':true}]}", NULL },
		{ "{'User':'a'", NULL },
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		CLEAN_FREE char *text = quoted(cases[i].text), *want = cases[i].tree ? quoted(cases[i].tree) : NULL;
		JSON_CLEAN tree = NULL;
		int rc = gojson_read(text, strlen(text), GO_OF(GO_STRUCT, body_container), &tree, NULL);
		CLEAN_FREE char *got = rc ? NULL : json_dumps(tree, JSON_COMPACT);
		if (!streq(got, want))
			fail_msg("%s: %s", text, got ? got : "refused");
	}
}

static void an_image_keeps_its_user(void **)
{
	static const struct {
		const char *text, *user;
		bool accepted; /* a stored image opens in any case */
	} cases[] = {
		{ "{'Config':{'user':'app'}}", "app", true },
		{ "{'config':{'User':'app'},'config':{'Cmd':'x'}}", "app", true },
		{ "{'config':{'User':1000}}", "1000", false },
		{ "{'config':{'User':'','user':['app']}}", "[\"app\"]", false },
		{ "{'config':{'User':'app','cmd':[1]},'Config':7}", "app", false },
	};
	char path[] = "/tmp/mesh-config-XXXXXX";
	close(mkstemp(path));
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		CLEAN_FREE char *text = quoted(cases[i].text);
		struct image_config c = { 0 };
		assert_int_equal(!image_config_parse(text, strlen(text), &c, NULL), cases[i].accepted);
		assert_true(!cases[i].accepted || streq(c.user, cases[i].user));
		image_config_clear(&c);
		assert_int_equal(fs_write(path, text, strlen(text), 0600, FS_CACHED, NULL), 0);
		assert_int_equal(image_config_load(path, &c, NULL), 0);
		assert_string_equal(c.user, cases[i].user);
		image_config_clear(&c);
	}
	unlink(path);
}

#define DIGEST "'sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef'"

static void documents_may_have_any_spelling(void **)
{
	CLEAN_FREE char *manifest =
				quoted("{'Config':{'Digest':" DIGEST "},'Layers':[{'DIGEST':" DIGEST ",'Size':7}]}"),
			*index = quoted("{'Manifests':[{'Digest':" DIGEST ",'Platform':{'OS':'plan9'}}]}"),
			*archive = quoted("[{'config':'c','repotags':['a:1'],'layers':['l']}]"),
			*answer = quoted("{'Access_Token':'t'}"), *token = challenge_token(answer, strlen(answer));
	struct image_parts one = { 0 };
	struct image_index x = { 0 };
	struct image_parts_list all = { 0 };
	assert_int_equal(image_manifest_oci(manifest, strlen(manifest), &one, NULL), 0);
	assert_int_equal(one.sizes[0], 7);
	assert_int_equal(image_index_read(index, strlen(index), &x, NULL), 0);
	assert_string_equal(x.v[0].os, "plan9");
	assert_int_equal(image_manifest_docker(archive, strlen(archive), &all, NULL), 0);
	assert_true(all.v[0].tags.n == 1 && all.v[0].layers.n == 1);
	assert_string_equal(token, "t");
	image_parts_clear(&one);
	image_index_clear(&x);
	image_parts_list_clear(&all);
}

static void credentials_are_for_their_serveraddress(void **)
{
	static const struct {
		const char *address, *registry;
		bool sent;
	} cases[] = {
		{ "", "reg:5000", true },
		{ "https://Reg:5000/v2/", "reg:5000", true },
		{ "reg.example:443", "reg.example", true },
		{ "docker.io", "https://index.docker.io/v1/", true },
		{ "reg:5001", "reg:5000", false },
		{ "https://index.docker.io/v1/", "reg:5000", false },
		{ "index.docker.io.example", "https://index.docker.io/v1/", false },
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		CLEAN_FREE char *given =
			xasprintf("{\"IdentityToken\":\"tok\",\"ServerAddress\":\"%s\"}", cases[i].address);
		CLEAN_FREE char *file = NULL;
		struct buf header = { 0 };
		base64_encode(&header, given, strlen(given));
		assert_int_equal(image_auth_file(cases[i].registry, buf_str(&header), &file, NULL), 0);
		if ((strstr(file, "\"tok\"") != NULL) != cases[i].sent)
			fail_msg("%s at %s: %s", cases[i].address, cases[i].registry, file);
		buf_fini(&header);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(bodies_are_read_as_in_go),
		cmocka_unit_test(an_image_keeps_its_user),
		cmocka_unit_test(documents_may_have_any_spelling),
		cmocka_unit_test(credentials_are_for_their_serveraddress),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
